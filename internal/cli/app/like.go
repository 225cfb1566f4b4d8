package app

import (
	"github.com/spf13/cobra"
)

// Kcat is the value of --like for kcat.
const Kcat = "kcat"

// Like is the tool whose defaults a command uses, or "" for its own. Translated command lines set it.
type Like string

// Bind adds --like, which accepts kcat and the name of one of Kafka's scripts.
func (l *Like) Bind(cmd *cobra.Command, script, what string) {
	cmd.Flags().StringVar((*string)(l), "like", "", "behave like this `TOOL` ("+Kcat+" or "+script+") in "+what)
}

// Check returns an error unless l is "", kcat or script.
func (l Like) Check(script string) error {
	if l != "" && l != Kcat && string(l) != script {
		return Usage("--like is %q; it can be %s or %s", l, Kcat, script)
	}
	return nil
}

// Unsupported handles a setting of the client file that would change the command's result, but is not applied. That is
// a note, unless the command stands in for a tool that applies it. effect says what happens instead.
func (a *App) Unsupported(like Like, setting, effect, fix string) error {
	if like == "" {
		a.Note("note: %s: %s is ignored: %s", a.CommandConfig, setting, effect)
		return nil
	}
	return Refused("not run: %s applies %s in %s, but here %s", like, setting, a.CommandConfig, effect).Fix("%s", fix)
}
