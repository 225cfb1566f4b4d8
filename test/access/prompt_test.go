package access

import (
	"bufio"
	"io"
	"strings"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// prompt types passwords at a terminal, which script(1) provides.
func prompt(root person) {
	t := root.t
	testkit.NeedProgram(t, "script", "bsdutils")
	answer := func(code int, first, second string) {
		t.Helper()
		cmd := root.command(`script -qec "$BIN --timeout 2m user add typist --client-file typist.properties" /dev/null`)
		keys, _ := cmd.StdinPipe()
		out, _ := cmd.StdoutPipe()
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		screen, shown := bufio.NewReader(out), ""
		for _, password := range []string{first, second} {
			question, _ := screen.ReadString(':')
			shown += question
			io.WriteString(keys, password+"\r")
		}
		rest, _ := io.ReadAll(screen)
		cmd.Wait()
		if shown += string(rest); cmd.ProcessState.ExitCode() != code || strings.Contains(shown, first) {
			t.Fatalf("exit code %d, and the screen shows %q", cmd.ProcessState.ExitCode(), shown)
		}
	}
	answer(1, "first-try", "first-tyr")
	answer(0, "second-try", "second-try")
	root.types(0, "grep -q second-try typist.properties")
	root.with("typist.properties").types(0, logsIn)
}
