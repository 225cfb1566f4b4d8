package suggest

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tidemark-io/tidemark/internal/text/pattern"
)

// The options of kcat 1.7, with and without a value.
const (
	kcatValued   = "GMtpbzoDKkHdFXcfsrm"
	kcatSwitches = "PCLQeEOqvTuZlVhJU"
)

// option is a flag and its value, if it has one.
type option struct {
	name   string
	values []string
}

// kcatLine is a command line of kcat, which may have flags of ours too.
type kcatLine struct {
	options  []option
	operands []string
}

// parseKcat splits args as getopt does, so that "-Ceq" is three options and a value may begin with a dash.
func parseKcat(root *cobra.Command, args []string) (l kcatLine) {
	for len(args) > 0 {
		arg := args[0]
		args = args[1:]
		switch {
		case arg == "--":
			l.operands = append(l.operands, args...)
			return l
		case len(arg) < 2 || arg[0] != '-':
			l.operands = append(l.operands, arg)
		case strings.Contains(kcatSwitches, arg[1:2]):
			l.options = append(l.options, option{name: arg[:2]})
			if len(arg) > 2 {
				args = slices.Concat([]string{"-" + arg[2:]}, args)
			}
		case len(arg) > 2 && strings.Contains(kcatValued, arg[1:2]):
			l.options = append(l.options, option{arg[:2], []string{arg[2:]}})
		case len(args) > 0 && (strings.Contains(kcatValued, arg[1:]) && len(arg) == 2 || takesValue(root, arg)):
			l.options = append(l.options, option{arg, args[:1]})
			args = args[1:]
		default:
			l.options = append(l.options, option{name: arg})
		}
	}
	return l
}

// takesValue reports whether a flag that is not kcat's is followed by a value.
func takesValue(root *cobra.Command, spelled string) bool {
	rewrites := globalFlags
	for _, flags := range Flags {
		if cmd := named(root, flags.Command); cmd != nil && (cmd.Name() == "produce" || cmd.Name() == "consume") {
			if flag := flagOf(cmd, spelled); flag != nil {
				return flag.NoOptDefVal == ""
			}
			rewrites = slices.Concat(rewrites, flags.Rewrites)
		}
	}
	return slices.ContainsFunc(rewrites, func(r Rewrite) bool { return strings.HasPrefix(r.From, spelled+"=") })
}

// take removes all options with a name, and returns the last value, which is the one that kcat uses.
func (l *kcatLine) take(name string) (value string, found bool) {
	l.options = slices.DeleteFunc(l.options, func(o option) bool {
		if o.name != name || len(o.values) == 0 && strings.Contains(kcatValued, name[1:]) {
			return false
		}
		value, found = strings.Join(o.values, ""), true
		return true
	})
	return value, found
}

func (l *kcatLine) has(names ...string) bool {
	return slices.ContainsFunc(l.options, func(o option) bool {
		name, _, _ := strings.Cut(o.name, "=")
		return slices.Contains(names, name)
	})
}

// add appends a flag of ours. A value that looks like a flag is joined to it, so that no rewrite matches the value.
func (l *kcatLine) add(name string, values ...string) {
	if len(values) == 1 && strings.HasPrefix(values[0], "-") && strings.Trim(values[0], "-0123456789") != "" {
		name, values = name+"="+values[0], nil
	}
	l.options = append(l.options, option{name, values})
}

func (l *kcatLine) args() (flags []string) {
	for _, o := range l.options {
		flags = append(append(flags, o.name), o.values...)
	}
	if firstFlag(l.operands) < len(l.operands) {
		return slices.Concat(flags, []string{"--"}, l.operands)
	}
	return slices.Concat(l.operands, flags)
}

// fromKcat translates a command line of kcat. It returns false if args select none of the modes that we have.
func fromKcat(root *cobra.Command, args []string) (Suggestion, bool) {
	l := parseKcat(root, args)
	var command []string
	var differs string
	if topic, ok := l.take("-t"); ok {
		l.operands = slices.Insert(l.operands, 0, topic)
	}
	l.take("-q")
	l.take("-u")
	if _, ok := l.take("-P"); ok {
		command, differs = []string{"produce"}, l.asProducer()
	} else if _, ok := l.take("-C"); ok || l.has("-G") {
		command, differs = []string{"consume"}, l.asConsumer()
	} else if _, ok := l.take("-L"); !ok {
		return Suggestion{}, false
	} else if command = []string{"topic", "describe"}; len(l.operands) == 0 {
		command = []string{"topic", "list"}
		l.add("--internal")
	}
	differs = cmp.Or(l.useDefaultFile(), differs)
	cmd, _, _ := root.Find(command)
	if cmd == root {
		return Suggestion{}, false
	}
	s := lineFor(cmd, l.args())
	s.Differs = differs
	return s, true
}

// asProducer translates the options of -P. It returns how the result differs, or "".
func (l *kcatLine) asProducer() (differs string) {
	l.add("--like", "kcat")
	separator, hasSeparator := l.take("-K")
	if _, byLine := l.take("-l"); !byLine && len(l.operands) > 1 {
		l.add("--whole")
	} else if hasSeparator {
		l.add("--key-separator", escapeSeparator(kcatDelimiter(separator)))
	}
	switch key, hasKey := l.take("-k"); {
	case key != "":
		l.add("--key", key)
	case hasKey:
		return "kcat writes an empty key, and this command a null key"
	}
	return ""
}

// asConsumer translates the options of -C and -G. It returns how the result differs, or "".
func (l *kcatLine) asConsumer() (differs string) {
	l.add("--like", "kcat")
	group, inGroup := l.take("-G")
	if inGroup {
		l.add("--group", group)
	}
	if offset, ok := l.take("-o"); ok && (offset != "stored" || !inGroup) {
		l.add("--from", strings.Replace(offset, "s@", "@", 1))
	}
	format, hasFormat := l.take("-f")
	if separator, ok := l.take("-K"); ok && !hasFormat {
		format, hasFormat = "%k"+separator+`%s\n`, true
	}
	if l.has("-J") {
		return "the JSON of -J has other fields here, such as value instead of payload"
	}
	if hasFormat {
		l.add("--layout", format)
	}
	return ""
}

// useDefaultFile adds the client file that kcat reads without -F. That file may name another cluster than the current
// context, so the line differs unless it names the brokers itself.
func (l *kcatLine) useDefaultFile() (differs string) {
	if file, ok := l.take("-F"); ok {
		if file != "none" && file != "-" {
			l.add("--command-config", file)
		}
		return ""
	}
	file := defaultKcatFile()
	if file == "" || l.has("--command-config", "--context") {
		return ""
	}
	if l.add("--command-config", file); l.has("-b", "--bootstrap-server", "--brokers") {
		return ""
	}
	return "kcat would take its cluster from " + file
}

func defaultKcatFile() string {
	if file := cmp.Or(os.Getenv("KCAT_CONFIG"), os.Getenv("KAFKACAT_CONFIG")); file != "" {
		return file
	}
	for _, name := range []string{"kcat.conf", "kafkacat.conf"} {
		file := filepath.Join(os.Getenv("HOME"), ".config", name)
		if _, err := os.Stat(file); err == nil && filepath.IsAbs(file) {
			return file
		}
	}
	return ""
}

var kcatEscape = pattern.Lazy(`\\(n|t|x[[:xdigit:]]{1,2})`)

// kcatDelimiter replaces the escapes in the value of -K.
func kcatDelimiter(text string) string {
	return kcatEscape().ReplaceAllStringFunc(text, func(escape string) string {
		if n, err := strconv.ParseUint(escape[2:], 16, 8); err == nil {
			return string([]byte{byte(n)})
		}
		return map[string]string{`\n`: "\n", `\t`: "\t"}[escape]
	})
}

// escapeSeparator writes literal text as a value of --key-separator.
func escapeSeparator(text string) string {
	return strings.NewReplacer(`\`, `\\`, "\t", `\t`).Replace(text)
}
