package authn

import (
	"context"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	clientscram "github.com/twmb/franz-go/pkg/sasl/scram"
	"go.uber.org/goleak"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/network/sasl"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/security/jaas"
	"github.com/tidemark-io/tidemark/internal/security/principal"
	"github.com/tidemark-io/tidemark/internal/security/scram"
	"github.com/tidemark-io/tidemark/internal/testkit/allocs"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// node has the same JAAS entries on the listener CLIENTS and on NODES, where nodes log in.
type node struct {
	*Service
	t       testing.TB
	image   *image.Image
	changes atomic.Int32
}

func newNode(t testing.TB) *node {
	own := jaas.Module{Class: "org.apache.kafka.common.security.plain.PlainLoginModule", Options: map[string]string{"username": "node", "password": "own", "user_ann": "file"}}
	clients := config.SASL{Mechanisms: []string{principal.Plain, principal.Scram256}, JAAS: map[string]jaas.Module{principal.Plain: own, principal.Scram256: own}}
	nodes := clients
	nodes.ForNodes = nodes.Mechanisms
	n := &node{t: t, image: image.Empty()}
	var err error
	n.Service, err = New(Options{
		Listeners: map[string]config.SASL{"CLIENTS": clients, "NODES": nodes}, TokenSecret: "secret",
		OnChange: func() { n.changes.Add(1) }, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Close)
	return n
}

func (n *node) apply(records ...recordschema.MetadataRecord) {
	d := image.NewDelta(n.image)
	for _, r := range records {
		if err := d.Replay(r, n.image.Offset+1); err != nil {
			n.t.Fatal(err)
		}
	}
	n.image = d.Apply(n.image.Offset+1, 1)
	n.Follow("cluster", d, n.image)
}

func user(name, password, salt string, iterations int) *recordschema.UserScramCredentialRecord {
	c, _ := scram.NewCredential(scram.SHA256, name, password, []byte(salt), iterations)
	return &recordschema.UserScramCredentialRecord{Name: name, Mechanism: 1, Salt: c.Salt, StoredKey: c.StoredKey, ServerKey: c.ServerKey, Iterations: int32(iterations)}
}

func (n *node) scram(listener string, auth clientscram.Auth) (*sasl.Grant, error) {
	e := n.Listener(listener).Begin(n.t.Context(), principal.Scram256, netip.Addr{})
	client, message, _ := auth.AsSha256Mechanism().Authenticate(n.t.Context(), "")
	for {
		answer, grant, err := e.Next(message)
		if err == nil {
			_, message, err = client.Challenge(answer)
		}
		if grant != nil || err != nil {
			return grant, err
		}
	}
}

// admits says whether PLAIN and SCRAM let a user in.
func (n *node) admits(listener, name, password string) [2]bool {
	_, grant, _ := n.Listener(listener).Begin(n.t.Context(), principal.Plain, netip.Addr{}).Next([]byte("\x00" + name + "\x00" + password))
	_, err := n.scram(listener, clientscram.Auth{User: name, Pass: password})
	return [2]bool{grant != nil, err == nil}
}

func (n *node) want(listener, name, password string, plain, scram bool) {
	n.t.Helper()
	if got := n.admits(listener, name, password); got != [2]bool{plain, scram} {
		n.t.Errorf("%s with the password %s on %s: PLAIN and SCRAM say %v", name, password, listener, got)
	}
}

func TestTheNodesOwnLoginNeedsNoMetadataAndCountsOnlyForNodes(t *testing.T) {
	n := newNode(t)
	n.want("NODES", "node", "own", true, true)
	n.want("NODES", "node", "stored", false, false)
	n.want("NODES", "other", "own", false, false)
	n.want("CLIENTS", "node", "own", false, false)
	n.apply(user("node", "stored", "pepper", 4096))
	n.want("NODES", "node", "own", true, true)
	n.want("NODES", "node", "stored", true, true)
	n.want("CLIENTS", "node", "own", false, false)
}

func TestAChangedPasswordCountsAtOnce(t *testing.T) {
	n := newNode(t)
	n.apply(user("bob", "old", "salt", 4096), user("weak", "pw", "salt", 1))
	n.want("CLIENTS", "ann", "file", true, false)
	n.want("CLIENTS", "weak", "pw", false, false)
	n.want("CLIENTS", "bob", "old", true, true)
	n.want("CLIENTS", "ann", "old", false, false)
	n.apply(user("bob", "new", "salt", 4096))
	n.want("CLIENTS", "bob", "old", false, false)
	for _, c := range [][3]string{{"ann", "file", "ann"}, {"bob", "new", "bob"}, {"bob", "old", ""}, {"bob", "", ""}, {"nobody", "new", ""}} {
		if id, err := n.Password(t.Context(), c[0], c[1]); id.Principal.Name != c[2] || (err == nil) != (c[2] != "") {
			t.Errorf("%q outside a connection: %+v, %v", c, id, err)
		}
	}
}

// shown returns the salt and the iterations in the first answer of SCRAM.
func (n *node) shown(name string) string {
	answer, _, err := n.Listener("CLIENTS").Begin(n.t.Context(), principal.Scram256, netip.Addr{}).Next([]byte("n,,n=" + name + ",r=1"))
	if err != nil {
		n.t.Fatal(err)
	}
	parts := strings.Split(string(answer), ",")
	salt, _ := base64.StdEncoding.DecodeString(parts[1][2:])
	return hex.EncodeToString(salt) + " " + parts[2]
}

func TestUnknownUsersHaveSaltsInEachFormThatStoredOnesHave(t *testing.T) {
	n := newNode(t)
	n.apply(image.SaltKeyRecord("key"),
		user("ours", "pw", "ABCDEFGHIJKLMNOPQRSTUVW234", 4096),
		user("kafkas", "pw", "1z23456789abcdefghijklmnop", 8192),
		user("binary", "pw", strings.Repeat("\xff", 40), 5000))
	forms := map[string]*regexp.Regexp{
		"i=4096": regexp.MustCompile(`^[A-Z2-7]{26}$`), "i=8192": regexp.MustCompile(`^(1[0-9a-z]{25}|[0-9a-z]{22,25})$`),
	}
	seen := map[string]int{}
	for i := range 100 {
		shown := n.shown(fmt.Sprint("nobody-", i))
		text, iterations, _ := strings.Cut(shown, " ")
		salt, _ := hex.DecodeString(text)
		if form := forms[iterations]; form != nil && !form.Match(salt) || form == nil && len(salt) != 40 || seen[shown] > 0 {
			t.Errorf("%q with %s", salt, iterations)
		}
		seen[shown]++
		seen[iterations]++
	}
	if seen["i=4096"] == 0 || seen["i=8192"] == 0 || seen["i=5000"] == 0 {
		t.Errorf("a form gives its user away: %v", seen)
	}
}

func TestMadeUpSaltFollowsOnlyFromTheStoredKey(t *testing.T) {
	const salt = "ABCDEFGHIJKLMNOPQRSTUVW234"
	a, b, stranger := newNode(t), newNode(t), newNode(t)
	for _, n := range []*node{a, b, stranger} {
		n.apply(user("bob", "pw", salt, 4096))
	}
	a.apply(image.SaltKeyRecord("key"))
	b.apply(image.SaltKeyRecord("key"), user("bob", "new", "Z"+salt[1:], 4096), user("amy", "pw", salt, 4096))
	if a.shown("nobody") != b.shown("nobody") {
		t.Error("it changes with the node or with the users")
	}
	if a.shown("nobody") == stranger.shown("nobody") {
		t.Error("the cluster's id and the settings are enough to compute it")
	}
}

func TestHalfDoneLoginEndsWithItsPassword(t *testing.T) {
	replace := func(n *node) {
		n.apply(&recordschema.RemoveUserScramCredentialRecord{Name: "bob", Mechanism: 1})
		n.apply(user("bob", "another", "pepper", 4096))
	}
	t.Run("SCRAM", func(t *testing.T) {
		n := newNode(t)
		n.apply(user("bob", "stolen", "salt", 4096))
		e := n.Listener("CLIENTS").Begin(t.Context(), principal.Scram256, netip.Addr{})
		client, first, _ := clientscram.Auth{User: "bob", Pass: "stolen"}.AsSha256Mechanism().Authenticate(t.Context(), "")
		answer, _, _ := e.Next(first)
		_, proof, _ := client.Challenge(answer)
		replace(n)
		if _, grant, err := e.Next(proof); grant != nil || !errors.Is(err, errChanged) {
			t.Errorf("%+v, %v", grant, err)
		}
	})
	synctest.Test(t, func(t *testing.T) { // PLAIN, which waits for its turn to hash
		n := newNode(t)
		n.apply(user("bob", "stolen", "salt", 4096))
		for range cap(n.hashing.turns) {
			n.hashing.turns <- struct{}{}
		}
		result := make(chan error)
		go func() {
			_, err := n.Password(t.Context(), "bob", "stolen")
			result <- err
		}()
		synctest.Wait()
		replace(n)
		<-n.hashing.turns
		if err := <-result; !errors.Is(err, errChanged) {
			t.Errorf("PLAIN: %v", err)
		}
	})
}

func TestAUserWhoIsDeletedAndAddedWithinOneImageLosesItsConnections(t *testing.T) {
	n := newNode(t)
	n.apply(user("bob", "stolen", "salt", 4096))
	session := &principal.Identity{Principal: principal.Principal{Name: "bob"}, Listener: "CLIENTS", Mechanism: principal.Scram256}
	closed := false
	n.opts.OnChange = func() { closed = closed || n.StillValid(session) != nil }
	n.apply(user("bob", "changed", "pepper", 4096))
	if closed {
		t.Fatal("a new password has ended the session")
	}
	n.apply(&recordschema.RemoveUserScramCredentialRecord{Name: "bob", Mechanism: 1}, user("bob", "another", "thyme", 4096))
	if !closed {
		t.Error("the session has outlasted its user")
	}
	n.want("CLIENTS", "bob", "another", true, true)
}

func TestHashingWaitsItsTurnAndKnownClientsDoNot(t *testing.T) {
	n := newNode(t)
	n.apply(user("bob", "pw", "salt", 4096))
	n.want("CLIENTS", "bob", "pw", true, true)
	for range cap(n.hashing.turns) {
		n.hashing.turns <- struct{}{}
	}
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	for _, name := range []string{"bob", "nobody"} {
		if _, err := n.Password(gone, name, "guess"); !errors.Is(err, ErrUnavailable) {
			t.Errorf("a guess for %s while all turns are taken: %v", name, err)
		}
	}
	n.hashing.waiting.Store(maxWaitingToHash)
	if _, err := n.Password(t.Context(), "bob", "guess"); !errors.Is(err, ErrUnavailable) {
		t.Errorf("a guess while the queue is full: %v", err)
	}
	n.want("CLIENTS", "bob", "pw", true, true)
	n.want("NODES", "node", "own", true, true)
}

func TestASessionIsValidWhileItsUserExists(t *testing.T) {
	n := newNode(t)
	n.apply(user("bob", "pw", "salt", 4096), user("node", "pw", "salt", 4096), user("ann", "pw", "salt", 4096))
	n.apply(&recordschema.RemoveUserScramCredentialRecord{Name: "node", Mechanism: 1}, &recordschema.RemoveUserScramCredentialRecord{Name: "ann", Mechanism: 1})
	for c, want := range map[[3]string]bool{
		{"CLIENTS", principal.Scram256, "bob"}: true, {"CLIENTS", principal.Plain, "bob"}: true,
		{"CLIENTS", principal.Scram256, "ann"}: false, {"CLIENTS", principal.Plain, "ann"}: true,
		{"CLIENTS", principal.Scram256, "node"}: false, {"CLIENTS", principal.Plain, "node"}: false,
		{"NODES", principal.Scram256, "node"}: true, {"NODES", principal.Plain, "node"}: true,
		{"CLIENTS", "", "ANONYMOUS"}: true, {"SSL", principal.Certificate, "CN=x"}: true,
	} {
		if err := n.StillValid(&principal.Identity{Listener: c[0], Mechanism: c[1], Principal: principal.User(c[2])}); (err == nil) != want {
			t.Errorf("%q: %v", c, err)
		}
	}
	if n.apply(); n.changes.Load() != 2 {
		t.Errorf("the connections were checked %d times for two changes", n.changes.Load())
	}
}

func TestADelegationTokenEndsOnTimeWithoutARecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, end := newNode(t), time.Now().Add(90*time.Minute)
		n.apply(&recordschema.DelegationTokenRecord{TokenID: "id", Owner: "User:bob", MaxTimestamp: 1 << 60, ExpirationTimestamp: end.UnixMilli()})
		auth := clientscram.Auth{User: "id", Pass: base64.StdEncoding.EncodeToString(scram.TokenHMAC("secret", "id")), IsToken: true}
		grant, err := n.scram("CLIENTS", auth)
		if want := (sasl.Grant{Principal: principal.User("bob"), TokenID: "id", ExpiresMs: end.UnixMilli()}); err != nil || *grant != want {
			t.Fatalf("%+v, %v", grant, err)
		}
		id := &principal.Identity{Listener: "CLIENTS", Mechanism: principal.Scram256, ByToken: true, TokenID: "id"}
		<-time.After(time.Until(end))
		before, validBefore := n.changes.Load(), n.StillValid(id)
		<-time.After(time.Second)
		if _, err := n.scram("CLIENTS", auth); err == nil || validBefore != nil || n.StillValid(id) == nil || n.changes.Load() != before+1 {
			t.Errorf("login: %v; valid before: %v; after: %v; checks: %d", err, validBefore, n.StillValid(id), n.changes.Load()-before)
		}
	})
}

// withinMemory fails the test if work allocates more than the size of its input explains.
func withinMemory(t *testing.T, inputBytes int, work func()) {
	t.Helper()
	most := 1<<20 + 200*inputBytes
	if used := allocs.Bytes(most, work); used > most {
		t.Fatalf("%d bytes were allocated for %d, more than %d", used, inputBytes, most)
	}
}
