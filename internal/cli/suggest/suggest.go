package suggest

import (
	"cmp"
	"errors"
	"path"
	"slices"
	"strings"
	"unicode"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// maxArgs limits the length of a line that is translated.
const maxArgs = 200

// Suggestion is what a refused command line probably means. Any field may be empty.
type Suggestion struct {
	// Unknown is the word that stands in the place of a command, and is none.
	Unknown string
	// IsScript is true if Unknown is named like one of Kafka's scripts.
	IsScript bool
	// IsKcat is true if Unknown is the name of kcat.
	IsKcat bool
	// Command is the one command that does what was asked.
	Command *cobra.Command
	// Line is the whole command line for Command, with the name of the program first.
	Line []string
	// Runs is true if Line is no guess, so that it can run in place of what was typed.
	Runs bool
	// Differs says why Line does not run although it is the closest command: what it would do differently.
	Differs string
	// IsPrivate is true if Line may hold a password, and must not be printed.
	IsPrivate bool
	// LacksFlag is the name of a flag that Command does not have, so that there is no Line.
	LacksFlag string
	// Candidates are the commands that may be meant, if there is no Command.
	Candidates []*cobra.Command
}

// For returns what args probably mean. It sets flags in the tree of root, so that tree must not be run afterwards.
func For(root *cobra.Command, args []string) Suggestion {
	s := explain(root, args)
	if !s.Runs && hasTopicPattern(args) || slices.ContainsFunc(args, hasUnprintable) {
		s.Line, s.Runs = nil, false
	}
	s.IsPrivate = slices.ContainsFunc(s.Line, mayBeSecret)
	s.Runs = s.Runs || s.Line != nil && s.Differs == "" && isClear(s.Command, args)
	return s
}

// isClear reports whether a translation of args into a line of cmd can run without being confirmed.
func isClear(cmd *cobra.Command, args []string) bool {
	if slices.ContainsFunc(args, func(arg string) bool {
		name, _, _ := strings.Cut(arg, "=")
		return slices.Contains(inexactFlags, name)
	}) {
		return false
	}
	return asksForHelp(cmd) || slices.Contains(readOnlyVerbs, cmd.Name()) || slices.Contains(runnable, commandName(cmd))
}

func asksForHelp(cmd *cobra.Command) bool {
	asked, _ := cmd.Flags().GetBool("help")
	return asked
}

// hasTopicPattern reports whether --topic has a regular expression. Kafka's scripts take one, and our commands would
// take it for a name.
func hasTopicPattern(args []string) bool {
	for i := range args {
		if _, _, topic := find(args[i:min(i+2, len(args))], "--topic=$"); strings.ContainsAny(topic, `*+?|([{^$\`) {
			return true
		}
	}
	return false
}

// hasUnprintable reports whether arg would be printed with escapes, and so as another name.
func hasUnprintable(arg string) bool {
	return strings.ContainsFunc(arg, func(r rune) bool { return !unicode.IsPrint(r) || r == unicode.ReplacementChar })
}

func explain(root *cobra.Command, args []string) Suggestion {
	cmd, rest, _ := root.Find(args) // the error is the one that is being explained
	if len(args) > maxArgs {
		return Suggestion{}
	}
	word := ""
	if cmd.HasSubCommands() {
		word, rest = cutWord(cmd, rest)
	}
	switch {
	case word != "":
		s := fromWord(cmd, word, rest)
		s.Unknown = word
		return s
	case !cmd.Runnable():
		return fromActionFlag(cmd, rest)
	}
	if s, ok := fromTasks(root, tasksOfPhrase(commandName(cmd)), rest); ok {
		return s
	}
	s := lineFor(cmd, rest)
	hasArgs := func(args []string) bool {
		return slices.Equal(s.Line, append(strings.Fields(cmd.CommandPath()), args...))
	}
	if hasArgs(rest) { // the line was valid, and must not run twice
		return Suggestion{}
	}
	// Any command may run if it was named exactly, and only the global flags are spelled differently.
	s.Runs = hasArgs(rewriteAll(lacking(cmd, globalFlags), rest))
	return s
}

// cutWord returns the first of args that is no flag of cmd, and the others. It finds none behind an unknown flag,
// because the word may be that flag's value.
func cutWord(cmd *cobra.Command, args []string) (word string, rest []string) {
	for i := 0; i < len(args); i++ {
		arg := args[i]
		var flag *pflag.Flag
		switch {
		case arg == "":
			continue
		case arg[0] != '-':
			return arg, slices.Concat(args[i+1:], args[:i])
		case strings.Contains(arg, "="):
			continue
		case strings.HasPrefix(arg, "--"):
			flag = cmd.Flag(arg[2:])
		case len(arg) == 2:
			flag = flagOf(cmd, arg)
		default: // a letter with its value
			continue
		}
		if flag == nil {
			break
		}
		if flag.NoOptDefVal == "" {
			i++
		}
	}
	return "", args
}

// fromWord explains a word that is no subcommand of parent.
func fromWord(parent *cobra.Command, word string, args []string) Suggestion {
	root := parent.Root()
	phrase := strings.TrimSpace(commandName(parent) + " " + word)
	if s, ok := fromTasks(root, tasksOfPhrase(phrase), args); ok {
		return s
	}
	if cmd := withMeaning(parent, word); cmd != nil {
		return lineFor(cmd, args)
	}
	if parent == root {
		return fromFirstWord(root, word, args)
	}
	// Other tools have "topic offsets", "cluster config" and "security acl".
	if slices.Contains(usualNouns, parent.Name()) || parent.Name() == "security" {
		if cmd := named(root, word); cmd != nil && (cmd.Runnable() || slices.Contains([]string{"config", "acl", "user", "quota"}, cmd.Name())) {
			return lineFor(cmd, args)
		}
		if s, ok := fromTasks(root, tasksOfPhrase(word), args); ok {
			return s
		}
	}
	return Suggestion{Candidates: similarCommands(parent, word)}
}

// fromFirstWord explains a word that stands right after the name of the program.
func fromFirstWord(root *cobra.Command, word string, args []string) Suggestion {
	name := strings.TrimSuffix(path.Base(word), ".sh")
	switch name {
	case "rpk":
		if len(args) > 1 && args[0] == "topic" && args[1] == "produce" { // our -k is the separator
			args = rewriteAll([]Rewrite{{"-k=$", "--key $"}}, args)
		}
		return lineFor(root, args)
	case "kcat", "kafkacat":
		s, _ := fromKcat(root, args)
		s.IsKcat = true
		return s
	}
	s, ok := fromScript(root, scriptNamed(Scripts, "kafka-"+strings.TrimPrefix(name, "kafka-")), args)
	if ok || strings.HasPrefix(name, "kafka-") || strings.HasPrefix(name, "connect-") {
		s.IsScript = true
		return s
	}
	// The verb may stand before its noun, as in "list topics".
	noun, rest := cutWord(root, args)
	if parent := named(root, noun); parent != nil {
		if cmd := withMeaning(parent, word); cmd != nil {
			return lineFor(cmd, rest)
		}
	}
	if found := usualCommands(root, word); len(found) > 0 {
		return Suggestion{Candidates: found}
	}
	return Suggestion{Candidates: similarCommands(root, word)}
}

// fromActionFlag explains a line that chooses the subcommand with a flag, as in "topics --list".
func fromActionFlag(parent *cobra.Command, args []string) Suggestion {
	if !parent.HasParent() {
		if s, ok := fromKcat(parent, args); ok {
			return s
		}
	}
	for _, script := range Scripts {
		if script.Noun != commandName(parent) || script.Noun == "" {
			continue
		}
		if s, ok := fromTasks(parent.Root(), script.Tasks, args); ok && s.Command != nil && s.Command.Runnable() {
			return s
		}
	}
	for i, arg := range args {
		if name, isFlag := strings.CutPrefix(arg, "--"); isFlag {
			if cmd := named(parent, name); cmd != nil {
				return lineFor(cmd, slices.Concat(args[:i], args[i+1:]))
			}
		}
	}
	return Suggestion{}
}

// fromScript translates the arguments of one of Kafka's scripts.
func fromScript(root *cobra.Command, script Script, args []string) (Suggestion, bool) {
	differs := ""
	if script.Prepare != nil {
		args, differs = script.Prepare(rewriteAll(renamedInKafka, args))
	}
	s, ok := fromTasks(root, script.Tasks, args)
	s.Differs = differs
	return s, ok
}

// fromTasks translates args by the first task that fits them.
func fromTasks(root *cobra.Command, tasks []Rewrite, args []string) (Suggestion, bool) {
	args = rewriteAll(renamedInKafka, args)
	for _, task := range tasks {
		words, rest, _, ok := task.match(args)
		if !ok {
			continue
		}
		cmd, preset, _ := root.Find(words)
		if cmd == root { // no single command does this
			return Suggestion{}, true
		}
		return lineFor(cmd, slices.Concat(preset[:firstFlag(preset)], rest[:firstFlag(rest)], preset[firstFlag(preset):], rest[firstFlag(rest):])), true
	}
	return Suggestion{}, false
}

// firstFlag returns the index of the first flag in args, or their number.
func firstFlag(args []string) int {
	if i := slices.IndexFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "-") }); i >= 0 {
		return i
	}
	return len(args)
}

// flagOf returns the flag of cmd that is spelled --name or -n, or nil.
func flagOf(cmd *cobra.Command, spelled string) *pflag.Flag {
	if len(spelled) == 2 {
		return cmp.Or(cmd.Flags().ShorthandLookup(spelled[1:]), cmd.InheritedFlags().ShorthandLookup(spelled[1:]))
	}
	return cmd.Flag(strings.TrimPrefix(spelled, "--"))
}

// lacking returns the rewrites whose first flag cmd does not have. A flag of ours always keeps its meaning.
func lacking(cmd *cobra.Command, rewrites []Rewrite) []Rewrite {
	return slices.DeleteFunc(slices.Clone(rewrites), func(r Rewrite) bool {
		name, _, _ := strings.Cut(strings.Fields(r.From)[0], "=")
		return flagOf(cmd, name) != nil
	})
}

// lineFor translates the flags of other tools in args into those of cmd, and asks cmd whether it accepts the result.
func lineFor(cmd *cobra.Command, args []string) Suggestion {
	s := Suggestion{Command: cmd}
	if word, rest := cutWord(cmd, args); word != "" && cmd.HasSubCommands() {
		return fromWord(cmd, word, rest)
	}
	if !cmd.Runnable() {
		return s
	}
	cmd.InitDefaultHelpFlag()
	args = rewriteAll(lacking(cmd, slices.Concat(renamedInKafka, globalFlags)), args)
	for _, flags := range Flags {
		if strings.HasPrefix(commandName(cmd)+" ", flags.Command+" ") {
			args = rewriteAll(lacking(cmd, flags.Rewrites), args)
		}
	}
	args = flagToArgument(cmd, args)
	if err := cmd.ParseFlags(args); err != nil {
		if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
			s.LacksFlag = unknown.GetSpecifiedName()
		}
		return s
	}
	refused := errors.Join(cmd.ValidateArgs(cmd.Flags().Args()), cmd.ValidateRequiredFlags(), cmd.ValidateFlagGroups())
	if asksForHelp(cmd) || refused == nil && !contradictsItself(cmd, args) {
		s.Line = append(strings.Fields(cmd.CommandPath()), args...)
	}
	return s
}

// contradictsItself reports whether args give two values to a flag that keeps only the last.
func contradictsItself(cmd *cobra.Command, args []string) bool {
	values := map[string]string{}
	err := cmd.Flags().ParseAll(args, func(flag *pflag.Flag, value string) error {
		_, isList := flag.Value.(pflag.SliceValue)
		if earlier, isRepeated := values[flag.Name]; isRepeated && !isList && earlier != value {
			return errors.New("two values")
		}
		values[flag.Name] = value
		return nil
	})
	return err != nil
}

// flagToArgument turns a flag that is named like the first argument of cmd into that argument: --topic for "consume
// TOPIC...". A NAME is that of what the parent manages, so "group delete NAME..." takes --group.
func flagToArgument(cmd *cobra.Command, args []string) []string {
	usage := strings.Fields(cmd.Use)
	if len(usage) < 2 {
		return args
	}
	name := strings.ToLower(strings.Trim(usage[1], "[]."))
	if name == "name" {
		name = cmd.Parent().Name()
	}
	if name == "queue" { // to Kafka it is a group
		name = "group"
	}
	if cmd.Flag(name) != nil {
		return args
	}
	if name == "topic" && cmd.Flags().ShorthandLookup("t") == nil { // as kcat has it
		args = rewriteAll([]Rewrite{{"-t=$", "--topic $"}}, args)
	}
	asArgument := Rewrite{"--" + name + "=$", "$"}
	var moved []string
	for len(moved) == 0 || strings.Contains(usage[1], "...") {
		words, rest, _, ok := asArgument.match(args)
		if !ok {
			break
		}
		moved = append(moved, words...)
		args = rest
	}
	return append(moved, args...)
}

// mayBeSecret reports whether arg looks like a setting with a password, or a URL with a login.
func mayBeSecret(arg string) bool {
	arg = strings.ToLower(arg)
	has := func(part string) bool { return strings.Contains(arg, part) }
	isSecretSetting := has("=") && slices.ContainsFunc([]string{"password", "secret", "jaas", ".key", "user.info"}, has)
	hasLogin := has("://") && has("@")
	return isSecretSetting || hasLogin
}

// commandName returns the path of cmd without the name of the program.
func commandName(cmd *cobra.Command) string {
	_, name, _ := strings.Cut(cmd.CommandPath(), " ")
	return name
}
