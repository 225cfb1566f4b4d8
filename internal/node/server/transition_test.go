package server

import (
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/extension/exposure"
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/security/acl"
	"github.com/tidemark-io/tidemark/internal/security/principal"
)

// listening returns a node whose listeners are bound and whose directories are open. It accepts nobody.
func listening(t *testing.T, disk vfs.FS, settings ...string) *Server {
	t.Helper()
	cfg, err := config.LoadServer(config.ServerSources{Set: settings, Flags: config.Flags{DataDir: "/data", Admin: "none"}})
	if err != nil {
		t.Fatal(err)
	}
	s := newServer(cfg, Options{fs: disk})
	t.Cleanup(s.abandon)
	for _, st := range s.steps() {
		if st.name == "open the metadata log" {
			break
		}
		if err := st.run(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

func withLogin(listeners string, more ...string) []string {
	return append([]string{
		"listeners=" + listeners + ",CONTROLLER://127.0.0.1:0", "listener.security.protocol.map=IN:SASL_PLAINTEXT,OUT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
		"inter.broker.listener.name=IN", "sasl.enabled.mechanisms=SCRAM-SHA-512",
	}, more...)
}

func TestNodeSaysWhenOtherMachinesNeedNoLogin(t *testing.T) {
	const open = "listeners=PLAINTEXT://127.0.0.1:0"
	for _, tc := range []struct {
		settings []string
		want     string
	}{
		{[]string{open}, "to PLAINTEXT, and may then read, change and delete everything"},
		{[]string{open, "authorizer.class.name=" + config.StandardAuthorizer}, "what the ACLs allow"},
		{withLogin("IN://127.0.0.1:0"), ""},
		{withLogin("IN://127.0.0.1:0", "security.transition=true"), `to IN until "tidemark security finish"`},
	} {
		s := listening(t, vfs.NewMem(), tc.settings...)
		if got := s.exposed(); got != "" {
			t.Errorf("%v, on loopback: %q", tc.settings, got)
		}
		listeners := s.listenersDemand()
		listeners[0].Local = false
		if got := s.exposedBy(listeners); (got == "") != (tc.want == "") || !strings.Contains(got, tc.want) {
			t.Errorf("%v: %q, want %q", tc.settings, got, tc.want)
		}
	}
}

func TestNodeWithLoginsSaysWhenLocalProgramsNeedNone(t *testing.T) {
	const voters = "controller.quorum.voters=1@127.0.0.1:0" // so that the node does not lock the listener itself
	acls := "authorizer.class.name=" + config.StandardAuthorizer
	for _, tc := range []struct {
		settings []string
		warns    bool
	}{
		{withLogin("IN://127.0.0.1:0", voters), true},
		{withLogin("IN://127.0.0.1:0", voters, acls, "super.users=User:ANONYMOUS"), true},
		{withLogin("IN://127.0.0.1:0", voters, acls), false},
		{withLogin("IN://127.0.0.1:0"), false},
		{[]string{"listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0", voters}, false},
	} {
		if got := listening(t, vfs.NewMem(), tc.settings...).exposedLocally(); (got != "") != tc.warns || tc.warns && !strings.Contains(got, "to CONTROLLER,") {
			t.Errorf("%v: %q", tc.settings, got)
		}
	}
}

func endOfTransition(t *testing.T) *image.Image {
	t.Helper()
	d := image.NewDelta(image.Empty())
	if err := d.Replay(&recordschema.ConfigRecord{ResourceType: int8(image.ResourceBroker), Name: exposure.Setting, Value: new("false")}, 0); err != nil {
		t.Fatal(err)
	}
	return d.Apply(0, 0)
}

func TestEndOfTheTransitionSurvivesAFailedWriteAndAPowerCut(t *testing.T) {
	disk, settings := vfs.NewMem(), withLogin("IN://127.0.0.1:0", "security.transition=true")
	var full atomic.Bool
	s := listening(t, errfs.Wrap(disk, errfs.Hooks{Before: func(errfs.Op) *errfs.Fault {
		if full.Load() {
			return &errfs.Fault{Err: syscall.ENOSPC}
		}
		return nil
	}}), settings...)
	storeEnd := s.storeEndOfTransition()
	publish := func(im *image.Image) {
		s.followTransition(nil, im)
		storeEnd(nil, im)
	}
	if publish(image.Empty()); !s.inTransition() {
		t.Fatal("the transition is not open")
	}
	full.Store(true)
	if publish(endOfTransition(t)); s.inTransition() || s.transition.noted.Load() {
		t.Fatal("it is still open, or counts as noted")
	}
	full.Store(false)
	publish(image.Empty()) // somebody has unset the cluster's setting meanwhile
	if s.inTransition() || listening(t, disk.CrashClone(vfs.CrashOptions{}), settings...).inTransition() {
		t.Error("it is open again")
	}
}

func TestOnlyTheListenersOfNodesGiveClusterActionAndOnlyDuringTheTransition(t *testing.T) {
	s := listening(t, vfs.NewMem(), withLogin("IN://127.0.0.1:0,OUT://127.0.0.1:0", "security.transition=true", "authorizer.class.name="+config.StandardAuthorizer)...)
	node := &principal.Identity{Principal: principal.Anonymous, Listener: "IN"}
	client := &principal.Identity{Principal: principal.Anonymous, Listener: "OUT"}
	user := &principal.Identity{Principal: principal.User("ann"), Listener: "IN", Mechanism: principal.Scram512}
	may := func(id *principal.Identity, op acl.Operation) bool {
		return s.authorizer.Allows(id, op, acl.TheCluster)
	}
	if !may(node, acl.ClusterAction) || may(node, acl.Alter) || may(client, acl.ClusterAction) || may(user, acl.ClusterAction) {
		t.Error("ClusterAction is missing for an open node, or more is allowed")
	}
	if s.followTransition(nil, endOfTransition(t)); may(node, acl.ClusterAction) {
		t.Error("an open node is trusted after the end")
	}
}

func TestRestartTakesNoStrangerForANodeOnceAllNodesLogIn(t *testing.T) {
	disk := vfs.NewMem()
	restart := func(transition string) *Server {
		disk = disk.CrashClone(vfs.CrashOptions{})
		return listening(t, disk, withLogin("IN://127.0.0.1:0", "security.transition="+transition)...)
	}
	trustsStranger := func(s *Server) bool {
		return s.mayBeAnOpenNode(&principal.Identity{Principal: principal.Anonymous, Listener: "IN"})
	}
	syncRemoval := func(s *Server) {
		if err := disk.SyncDir(s.metadataDir().Path); err != nil {
			t.Fatal(err)
		}
	}
	restart("true").noteNodeLogins(true)
	s := restart("true")
	if trustsStranger(s) {
		t.Error("a stranger is a node until the metadata is read")
	}
	s.noteNodeLogins(false)
	syncRemoval(s)
	s = restart("true")
	if !trustsStranger(s) {
		t.Error("a node that has gone back to its open settings is locked out")
	}
	s.noteNodeLogins(true)
	syncRemoval(restart("false"))
	if !trustsStranger(restart("true")) {
		t.Error("the open nodes of a second transition are locked out")
	}
}

func TestOneNodeThatDoesNotSayItLogsInKeepsClusterActionOpen(t *testing.T) {
	says := []recordschema.NodeFeature{{Name: loginFeature, MaxSupportedVersion: 1}}
	for _, tc := range []struct {
		name               string
		broker, controller []recordschema.NodeFeature
		voters             []int32
		want               bool
	}{
		{"all say so", says, says, []int32{1}, true},
		{"a broker of an earlier release", nil, says, []int32{1}, false},
		{"an open voter", says, nil, []int32{1}, false},
		{"a voter that has not registered", says, says, []int32{1, 2}, false},
		{"the voters are not known", says, says, nil, false},
	} {
		d := image.NewDelta(image.Empty())
		for i, rec := range []recordschema.MetadataRecord{
			&recordschema.RegisterBrokerRecord{BrokerID: 4, Features: tc.broker},
			&recordschema.RegisterControllerRecord{ControllerID: 1, Features: tc.controller},
			&recordschema.RegisterControllerRecord{ControllerID: 9}, // no voter
		} {
			if err := d.Replay(rec, int64(i)); err != nil {
				t.Fatal(err)
			}
		}
		if got := allLogIn(d.Apply(2, 0).Cluster, tc.voters); got != tc.want {
			t.Errorf("%s: %v", tc.name, got)
		}
	}
}

func TestListOfHoldoversIsBoundedAndKeepsTheLatestAndTheConnected(t *testing.T) {
	var h holdovers
	now, idle := time.Now(), exposure.Who{ClientID: "idle"}
	h.saw(idle, now)
	for i := range 5 * maxHoldovers {
		now = now.Add(time.Second)
		h.saw(exposure.Who{ClientID: strconv.Itoa(i)}, now)
	}
	clients, more := h.list(map[exposure.Who]int{idle: 2}, now)
	if !more || len(h.last) > maxHoldovers || clients[0].Connections != 2 || clients[1].ClientID != strconv.Itoa(5*maxHoldovers-1) {
		t.Errorf("%d remembered, more: %v, first %+v", len(h.last), more, clients[:2])
	}
}

func TestControllerThatWouldLockOutItsOwnKindSaysSo(t *testing.T) {
	const free, voters = "listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0", "controller.quorum.voters=1@127.0.0.1:0"
	acls := "authorizer.class.name=" + config.StandardAuthorizer
	if err := listening(t, vfs.NewMem(), free, voters, acls).peerTrouble(); err == nil || !strings.Contains(err.Error(), "User:ANONYMOUS on listener CONTROLLER") {
		t.Errorf("got %v", err)
	}
	if err := listening(t, vfs.NewMem(), free, voters, acls, "super.users=User:ANONYMOUS").peerTrouble(); err != nil {
		t.Error(err)
	}
}
