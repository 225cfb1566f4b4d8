package cli

import (
	"io"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/cli/app"
)

// written finds commands in a Markdown text: in backquotes, or at the start of a line.
var written = regexp.MustCompile("(?m)(?:`|^)tidemark ([a-z][^`\n|]*)")

// TestDocsShowRealCommands checks that the commands and flags in the operator's guides exist.
func TestDocsShowRealCommands(t *testing.T) {
	for _, name := range []string{"operations", "groups", "lines", "records", "transactions"} {
		text, err := os.ReadFile("../../docs/" + name + ".md")
		if err != nil {
			t.Fatal(err)
		}
		found := written.FindAllStringSubmatch(string(text), -1)
		if len(found) < 5 {
			t.Errorf("%s.md has %d commands: the pattern is broken", name, len(found))
		}
		for _, m := range found {
			line, _, _ := strings.Cut(m[1], " #")
			args := strings.Fields(line)
			cmd, _, err := newRoot(&app.App{Out: io.Discard, Err: io.Discard}, nil).Find(args)
			if err != nil {
				t.Errorf("%s.md: tidemark %s: %v", name, line, err)
				continue
			}
			for _, a := range args {
				flag, ok := strings.CutPrefix(a, "--")
				flag, _, _ = strings.Cut(strings.Trim(flag, "[].,"), "=")
				if ok && cmd.Flag(flag) == nil {
					t.Errorf("%s.md: tidemark %s: %s has no flag --%s", name, line, cmd.CommandPath(), flag)
				}
			}
		}
	}
}
