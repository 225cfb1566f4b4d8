package suggest

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// The tests with the real commands are in package cli.

func TestAListOfKafkaConfigsIsSplitOutsideItsBrackets(t *testing.T) {
	for list, want := range map[string][]string{
		"a":                 {"a"},
		"a=1,b=2":           {"a=1", "b=2"},
		"a=[x,y,z],b=[w],c": {"a=x,y,z", "b=w", "c"},
		"a=[],b=":           {"a=", "b="},
		"a=[x,y":            {"a=[x,y"},
	} {
		if got := splitItems(list); !slices.Equal(got, want) {
			t.Errorf("%s has the items %q, want %q", list, got, want)
		}
	}
}

func smallTree() *cobra.Command {
	leaf := func(use string) *cobra.Command {
		cmd := &cobra.Command{Use: use, Args: cobra.MinimumNArgs(1), Run: func(*cobra.Command, []string) {}}
		for _, name := range []string{"from", "like", "layout"} {
			cmd.Flags().String(name, "", "")
		}
		cmd.Flags().Bool("dry-run", false, "")
		return cmd
	}
	topic := &cobra.Command{Use: "topic", Aliases: []string{"topics"}}
	topic.AddCommand(leaf("delete NAME..."), leaf("create NAME"))
	config := &cobra.Command{Use: "config"}
	config.AddCommand(leaf("set KEY=VALUE..."))
	root := &cobra.Command{Use: "tidemark"}
	root.PersistentFlags().StringP("bootstrap-server", "b", "", "")
	root.AddCommand(topic, config, leaf("consume TOPIC..."))
	return root
}

// FuzzFor checks that a suggested line is accepted as it stands, by the command that was named.
func FuzzFor(f *testing.F) {
	for _, line := range []string{
		"-b x tail -f -n 5 orders", "topics --delete --topic=a --topic b --dry-run", "topic rm -- -a", "rm topics a",
		"kafka-configs.sh --alter --add-config a=[1,2],b=3", "consume --topic a --from-beginning", "tpoic", "- -é --",
		"kcat -Cq -ta -o -5 -K: -- -b", "kafka-console-consumer --topic a --property print.key=true --property",
	} {
		f.Add(line)
	}
	f.Fuzz(func(t *testing.T, line string) {
		args := strings.Split(line, " ")
		typed := slices.Clone(args)
		s := For(smallTree(), args)
		if !slices.Equal(args, typed) {
			t.Errorf("the arguments were changed to %q", args)
		}
		if s.Line == nil {
			return
		}
		cmd, rest, err := smallTree().Find(s.Line[1:])
		if err == nil {
			err = cmd.ParseFlags(rest)
		}
		if err != nil || cmd.CommandPath() != s.Command.CommandPath() {
			t.Errorf("%q is read as %s: %v", s.Line, cmd.CommandPath(), err)
		}
	})
}
