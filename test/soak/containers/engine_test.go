package containers

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// engine stands for a container engine with one network and one image.
type engine struct {
	t      *testing.T
	dir    string
	subnet int32
	boxes  atomic.Int32

	// From packaging/Dockerfile.
	user, entrypoint, command string
	env                       []string

	mu    sync.Mutex
	names map[string]string // addresses by host name
}

var subnets atomic.Int32

func newEngine(t *testing.T) *engine {
	t.Helper()
	testkit.NeedIsolation(t)
	e := &engine{t: t, dir: t.TempDir(), subnet: subnets.Add(1)}
	text, err := os.ReadFile(filepath.Join(testkit.Root(), "packaging", "Dockerfile"))
	must(t, err)
	line := func(pattern string) string {
		return regexp.MustCompile("(?m)^" + pattern + "$").FindStringSubmatch(strings.ReplaceAll(string(text), "\\\n", ""))[1]
	}
	e.user, e.env = line(`USER (\d+)`), strings.Fields(line(`ENV (TIDEMARK_.*)`))
	e.entrypoint, e.command = line(`ENTRYPOINT \["(.*)"\]`), line(`CMD \["(.*)"\]`)
	must(t, shell(fmt.Sprintf("ip link add name bridge%d type bridge && ip address add %s/24 dev bridge%[1]d && ip link set dev bridge%[1]d up", e.subnet, e.gateway())))
	must(t, e.publish(nil))
	return e
}

func shell(script string) error {
	_, err := run(exec.Command("sh", "-ec", script))
	return err
}

func (e *engine) gateway() string { return fmt.Sprintf("10.%d.0.254", e.subnet) }

// publish replaces all host names. It writes into the file that containers have mounted.
func (e *engine) publish(names map[string]string) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.names != nil && maps.Equal(e.names, names) {
		return nil
	}
	e.names = maps.Clone(names)
	text := "127.0.0.1 localhost\n"
	for _, name := range slices.Sorted(maps.Keys(names)) {
		text += names[name] + " " + name + "\n"
	}
	f, err := os.OpenFile(filepath.Join(e.dir, "hosts"), os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(f, "%-4095s\n", text) // of one length, so that no reader finds it empty
	return errors.Join(err, f.Close())
}

// dial lets the test's own clients use the host names.
func (e *engine) dial(ctx context.Context, network, address string) (net.Conn, error) {
	host, port, _ := net.SplitHostPort(address)
	e.mu.Lock()
	ip, ok := e.names[host]
	e.mu.Unlock()
	if !ok {
		return nil, &net.OpError{Op: "dial", Net: network, Err: &net.DNSError{Err: "no such host", Name: host, IsTemporary: true}}
	}
	return new(net.Dialer).DialContext(ctx, network, net.JoinHostPort(ip, port))
}

// volume returns the directory of a volume. A new one is like a new file system.
func (e *engine) volume(name string) (string, error) {
	dir := filepath.Join(e.dir, "volumes", name)
	return dir, shell(fmt.Sprintf("mkdir -p -m 700 %s/lost+found && chown %s %[1]s", words.Shell(dir), e.user))
}

// box is a network namespace with a new address.
type box struct {
	*engine
	ip, pid string
	end     func()
}

func (e *engine) newBox() (b *box, err error) {
	n := e.boxes.Add(1)
	b = &box{engine: e, ip: fmt.Sprintf("10.%d.0.%d", e.subnet, n)}
	if b.pid, b.end, err = testkit.NewNamespace(); err != nil {
		return nil, err
	}
	return b, shell(fmt.Sprintf(`ip link add name port%d-%d type veth peer name eth0 netns %s
		ip link set dev port%[1]d-%[2]d master bridge%[1]d up
		nsenter -t %[3]s -n sh -ec 'ip address add %[4]s/24 dev eth0; ip link set dev eth0 up; ip link set dev lo up'`, e.subnet, n, b.pid, b.ip))
}

// mount is a directory that a container sees at a path.
type mount struct {
	from, at string
	readOnly bool
}

// argv returns the command that runs a container. Its last process takes the place of the first, and so
// gets the signals.
func (b *box) argv(command, env []string, mounts []mount) []string {
	script := fmt.Sprintf("cd %s; mkdir -p root; mount -t tmpfs -o mode=755 image root; mkdir root/etc; touch root/etc/hosts root%s\n", words.Shell(b.dir), b.entrypoint)
	for _, m := range append(mounts, mount{filepath.Join(b.dir, "hosts"), "/etc/hosts", true}, mount{testkit.Binary(b.t), b.entrypoint, true}) {
		options := map[bool]string{true: "bind,ro", false: "bind"}[m.readOnly]
		script += fmt.Sprintf("[ -e root%s ] || mkdir -p -m 755 root%[1]s; mount -o %s %s root%[1]s\n", m.at, options, words.Shell(m.from))
	}
	script += "mount -o remount,ro root; cd root; exec env -i"
	for _, variable := range slices.Concat(b.env, env) {
		script += " " + words.Shell(variable)
	}
	// A change of the user clears the signal that ends a process with the test, so setpriv asks for it again.
	script += fmt.Sprintf(` "$(command -v setpriv)" --reuid %s --regid %[1]s --clear-groups --pdeathsig KILL`, b.user) +
		` --inh-caps +sys_chroot --ambient-caps +sys_chroot "$(command -v chroot)" . "$@"`
	return append([]string{"nsenter", "-t", b.pid, "-n", "unshare", "--mount", "sh", "-ec", script, "sh"}, command...)
}
