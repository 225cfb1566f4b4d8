package nodes

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// tidemark runs a command, and returns what it has printed and its exit code.
func tidemark(t *testing.T, stdin string, args ...string) (string, int) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), testkit.Binary(t), args...)
	cmd.Stdin = strings.NewReader(stdin)
	out, err := cmd.CombinedOutput()
	if err != nil && !errors.As(err, new(*exec.ExitError)) {
		t.Fatal(err)
	}
	return string(out), cmd.ProcessState.ExitCode()
}

// awaitCommand repeats a command until it ends with a code and prints all of want.
func awaitCommand(t *testing.T, code int, args []string, want ...string) {
	t.Helper()
	testkit.Await(t, strings.Join(args, " "), func(context.Context) error {
		out, got := tidemark(t, "hello\n", args...)
		if got != code || slices.ContainsFunc(want, func(w string) bool { return !strings.Contains(out, w) }) {
			return fmt.Errorf("exit %d, want %d and %q:\n%s", got, code, want, out)
		}
		return nil
	})
}

// TestFromNothingToASecuredCluster copies the files of "cluster init" as to other machines, joins the nodes, adds a
// broker, and renews all certificates while the nodes run. test/manual runs nodes that stay where their files are.
func TestFromNothingToASecuredCluster(t *testing.T) {
	dir, port := filepath.Join(t.TempDir(), "a cluster"), testkit.FreePorts(t, 16)
	addr := func(node int) string { return fmt.Sprint("localhost:", port+4*(node-1)) }
	must := func(args ...string) {
		t.Helper()
		if out, code := tidemark(t, "", append(args, "--dir", dir)...); code != 0 {
			t.Fatal(out)
		}
	}
	etc := filepath.Join(t.TempDir(), "etc")
	start := func(node int) {
		name := fmt.Sprint("node", node)
		place := etc // the further nodes of one machine have their directories in that of the first
		if node > 1 {
			place = filepath.Join(etc, name)
		}
		testkit.Run(t, "cp", "-R", filepath.Join(dir, name), place)
		var p rig.Process
		if err := p.Exec(testkit.Binary(t), "cluster", "join", "--start", "--config", filepath.Join(place, "server.properties")); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if p.Kill(); t.Failed() {
				t.Log(p.Log())
			}
		})
	}
	admin := func(args ...string) []string {
		return append(args, "--command-config", filepath.Join(dir, "admin.properties"))
	}
	must("cluster", "init", "--nodes", addr(1)+","+addr(2)+","+addr(3), "--config-dir", etc, "--data-dir", t.TempDir())
	for node := 1; node <= 3; node++ {
		start(node)
	}
	awaitCommand(t, 0, admin("topic", "create", "three", "--replication-factor", "3"))
	awaitCommand(t, 0, admin("produce", "three"))
	awaitCommand(t, 0, admin("consume", "three", "--count", "1"), "hello")

	must("cluster", "cert", "renew", "--add-name", "kafka.test")
	testkit.Run(t, "cp", filepath.Join(dir, "node1", "node.pem"), filepath.Join(etc, "next.pem"))
	testkit.Run(t, "mv", filepath.Join(etc, "next.pem"), filepath.Join(etc, "node.pem"))
	must("cluster", "add", addr(4))
	start(4)
	awaitCommand(t, 0, admin("topic", "create", "four", "--replication-factor", "4"))
	awaitCommand(t, 0, admin("produce", "four"))
	awaitCommand(t, 0, admin("cluster", "voters", "add", "3"), "the voters are 1,2,3")
	awaitCommand(t, 4, admin("cluster", "voters", "add", "4"), "node 4 is only a broker")
	trusted, _ := os.ReadFile(filepath.Join(dir, "ca.pem"))
	client := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "kafka.test"}
	client.RootCAs.AppendCertsFromPEM(trusted)
	testkit.Until(t, "the renewed certificate", func() bool { return rig.Answers(addr(1), client, time.Now().Add(testkit.Patience)) })

	for _, between := range []int{port + 1, port + 2} {
		if rig.Answers(fmt.Sprint("localhost:", between), client, time.Now().Add(testkit.Patience)) {
			t.Errorf("port %d answers a client without a node's certificate", between)
		}
	}
	noLogin := testkit.WriteProperties(t, "security.protocol=SSL", "ssl.truststore.type=PEM", "ssl.truststore.location="+filepath.Join(dir, "ca.pem"))
	if out, code := tidemark(t, "", "topic", "list", "-b", addr(1), "--command-config", noLogin, "--timeout", "1s"); code == 0 || strings.Contains(out, "three") {
		t.Errorf("without a login:\n%s", out)
	}
}
