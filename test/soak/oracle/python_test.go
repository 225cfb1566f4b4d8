package oracle

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/platform"
)

// pythonMember is a process of testdata/member.py.
type pythonMember struct {
	cmd      *exec.Cmd
	commands io.Writer
	ended    chan struct{}
}

func startPython(python string, spec memberSpec, reports bool) (member, error) {
	cmd := exec.Command(python, "testdata/member.py",
		"bootstrap.servers="+spec.bootstrap, "group.id="+spec.group, "client.id="+spec.clientID, "client.rack="+spec.rack,
		fmt.Sprint("max.partition.fetch.bytes=", fetchBytes), "topic="+spec.topic, "protocol="+string(spec.protocol),
		fmt.Sprint("from=", spec.from), fmt.Sprint("workers=", spec.workers), fmt.Sprint("reporter=", reports),
		fmt.Sprint("session_ms=", sessionTimeout.Milliseconds()))
	cmd.Env = append(os.Environ(), "PYTHONPATH="+filepath.Join(testkit.Root(), "reporters", "python"), "PYTHONDONTWRITEBYTECODE=1")
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = platform.EndWithParent(syscall.SIGKILL)
	commands, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	processed, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	m := &pythonMember{cmd: cmd, commands: commands, ended: make(chan struct{})}
	go func() {
		defer close(m.ended)
		for lines := bufio.NewScanner(processed); lines.Scan(); {
			if offset, err := strconv.ParseInt(lines.Text(), 10, 64); err == nil {
				spec.ledger.Add(offset)
			}
		}
		cmd.Wait()
	}()
	return m, nil
}

func (m *pythonMember) pollUntil(offset int64) { fmt.Fprintln(m.commands, "until", offset) }
func (m *pythonMember) setCommitting(on bool)  { fmt.Fprintln(m.commands, "commit", on) }
func (m *pythonMember) seek(offset int64)      { fmt.Fprintln(m.commands, "seek", offset) }
func (m *pythonMember) hangAt(offset int64)    { fmt.Fprintln(m.commands, "hang", offset) }
func (m *pythonMember) release()               { m.hangAt(-1) }

// close kills a process that does not end in time, as an orchestrator would.
func (m *pythonMember) close(drain bool) {
	fmt.Fprintln(m.commands, "close", drain)
	select {
	case <-m.ended:
	case <-time.After(time.Minute):
		m.kill()
	}
}

func (m *pythonMember) kill() {
	m.cmd.Process.Kill()
	<-m.ended
}
