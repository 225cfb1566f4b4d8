package server

import (
	"context"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/noderecord"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

const (
	wasSecured = "this node was secured"
	withACLs   = "authorizer.class.name=" + config.StandardAuthorizer
)

var withSCRAM = []string{"listeners=SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms=SCRAM-SHA-512"}

// runAndStop lets a single node below root serve once.
func runAndStop(t *testing.T, root string, set ...string) {
	t.Helper()
	ended := errors.New("it has not started")
	ctx, stop := context.WithCancel(t.Context())
	if err := Run(ctx, settingsIn(t, root, set...), Options{Started: func() { ended = nil; stop() }}); err != nil || ended != nil {
		t.Fatalf("with %v: %v", set, errors.Join(err, ended))
	}
}

func TestASecuredNodeStartsOpenOnlyIfThatIsAskedForByName(t *testing.T) {
	t.Parallel()
	for name, secured := range map[string][]string{"a login": withSCRAM, "ACLs": {withACLs}} {
		root := t.TempDir()
		runAndStop(t, root, secured...)
		for _, open := range [][]string{nil, {withACLs, "super.users=User:ANONYMOUS"}, {withACLs, "allow.everyone.if.no.acl.found=true"}} {
			_, checkErr := checkUnchanged(t, root, settingsIn(t, root, open...))
			ctx, stop := context.WithCancel(t.Context())
			startErr := Run(ctx, settingsIn(t, root, open...), Options{Started: stop})
			if !errors.Is(startErr, config.ErrRefused) || !strings.Contains(startErr.Error(), wasSecured) || checkErr == nil || checkErr.Error() != startErr.Error() {
				t.Fatalf("after %s, with %v: the check says\n%v\nand the start\n%v", name, open, checkErr, startErr)
			}
		}
		if _, err := os.Stat(filepath.Join(root, "data/.kafka_cleanshutdown")); err != nil {
			t.Errorf("the refusal looks like a crash: %v", err)
		}
		runAndStop(t, root, "security.allow.open=true")
		runAndStop(t, root)
	}
}

func TestANodeThatEnforcedACLsDoesNotStartWithoutItsAuthorizer(t *testing.T) {
	t.Parallel()
	for _, rest := range [][]string{
		withSCRAM,
		append(slices.Clone(withSCRAM), "super.users=User:ANONYMOUS"),
		append(slices.Clone(withSCRAM), "authorizer.mode=observe"),
		{"allow.everyone.if.no.acl.found=true"},
	} {
		root := t.TempDir()
		runAndStop(t, root, append(slices.Clone(rest), withACLs)...)
		_, checkErr := checkUnchanged(t, root, settingsIn(t, root, rest...))
		ctx, stop := context.WithCancel(t.Context())
		startErr := Run(ctx, settingsIn(t, root, rest...), Options{Started: stop})
		for _, err := range []error{checkErr, startErr} {
			if !errors.Is(err, config.ErrRefused) || !strings.Contains(err.Error(), withACLs) {
				t.Fatalf("with %v: the check says\n%v\nand the start\n%v", rest, checkErr, startErr)
			}
		}
		runAndStop(t, root, append(slices.Clone(rest), "security.allow.open=true")...)
		runAndStop(t, root, rest...)
	}
}

func TestCheckRefusesOpenSettingsWhileTheSecuredNodeRuns(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	runAndStop(t, root, withSCRAM...)
	n := runNode(settingsIn(t, root, withSCRAM...), nil)
	defer n.end(t)
	n.out.find(t, `clients +(\S+)`)
	if _, err := Check(t.Context(), settingsIn(t, root)); err == nil || !strings.Contains(err.Error(), wasSecured) {
		t.Errorf("got %v", err)
	}
}

func TestOnlyTheLossOfAllSecurityKeepsANodeFromStarting(t *testing.T) {
	t.Parallel()
	renamed := []string{"listeners=NEW://127.0.0.1:0", "inter.broker.listener.name=NEW", "listener.security.protocol.map=NEW:SASL_PLAINTEXT", withSCRAM[1]}
	second := []string{"listeners=SASL_PLAINTEXT://127.0.0.1:0,PLAINTEXT://127.0.0.1:0", withSCRAM[1]}
	transition := append(slices.Clone(withSCRAM), "security.transition=true")
	root := t.TempDir()
	for _, settings := range [][]string{
		nil, transition, nil, // a transition that is given up
		withSCRAM, renamed, second, append(slices.Clone(withSCRAM), withACLs), {withACLs},
		append(slices.Clone(transition), withACLs), nil, // the way back without downtime
	} {
		runAndStop(t, root, settings...)
	}

	for _, otherProgram := range []func(data string) error{dropWhatOlderReleasesDoNotKnow, checkpointAsKafka} {
		runAndStop(t, root, append(slices.Clone(withSCRAM), withACLs)...)
		if err := otherProgram(filepath.Join(root, "data")); err != nil {
			t.Fatal(err)
		}
		runAndStop(t, root)
	}
}

func dropWhatOlderReleasesDoNotKnow(data string) error {
	path := filepath.Join(data, logdir.RecordFile)
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	record, err := noderecord.Decode(text)
	if err != nil {
		return err
	}
	record.Node.Secured, record.Node.EnforcedACLs = false, false
	return os.WriteFile(path, noderecord.Encode(record), 0o600)
}

func checkpointAsKafka(data string) error {
	return os.WriteFile(filepath.Join(data, checkpoint.RecoveryPointFile), []byte("0\n0\n"), 0o600)
}

func TestAllNodesRefuseToStartOpenAndComeBackSecured(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "controller", combined, "broker")
	voters := c.staticVoters(0, 1)
	open := []string{voters}
	secured := []string{voters, "sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.controller.protocol=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN"}
	var protocols []string
	for _, listener := range []string{"PLAINTEXT", rig.InternalListener, rig.ControllerListener} {
		protocols = append(protocols, listener+":SASL_PLAINTEXT")
		secured = append(secured, "listener.name."+strings.ToLower(listener)+`.plain.sasl.jaas.config=`+
			`org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="secret" user_node="secret";`)
	}
	secured = append(secured, "listener.security.protocol.map="+strings.Join(protocols, ","))
	runAll := func(settings []string) {
		c.set = settings
		c.startRegistered(0, 1, 2)
		for _, id := range []int{2, 1, 0} {
			c.stop(id)
		}
	}
	c.set = open
	c.format(config.Format{}, 0, 1, 2)

	c.set = append(slices.Clone(secured), "initial.broker.registration.timeout.ms=100")
	c.refuses(2, "initial.broker.registration.timeout.ms") // settings that have never worked do not count
	runAll(open)

	runAll(secured)
	c.set = open
	for id := range 3 {
		c.refuses(id, wasSecured)
	}
	runAll(secured)
}

// startRegistered starts nodes together, and waits until each has read its own registration.
func (c *cluster) startRegistered(ids ...int) {
	c.t.Helper()
	for _, id := range ids {
		c.nodes[id] = runNode(c.config(id), c.disks[id])
	}
	for _, id := range ids {
		awaitStatus(c.t, c.nodes[id].out.find(c.t, `admin +(http://[^/]+)`)+"/readyz?in-sync", http.StatusOK)
	}
}
