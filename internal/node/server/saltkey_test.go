package server

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

func TestMadeUpSaltsGetAStoredKeyWithTheFirstUserAndKeepIt(t *testing.T) {
	dir := t.TempDir()
	start := func() *node {
		return startNode(t, dir, singleWithLogin[0], singleWithLogin[2], "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512")
	}
	salt := func(n *node) string {
		c := testkit.Dial(t, n.out.find(t, `clients +(\S+)`))
		defer c.C.Close()
		testkit.Do(c, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "SCRAM-SHA-512"}, kmsg.NewPtrSASLHandshakeResponse())
		first := &kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: []byte("n,,n=nobody,r=1")}
		_, rest, _ := strings.Cut(string(testkit.Do(c, first, kmsg.NewPtrSASLAuthenticateResponse()).SASLAuthBytes), ",s=")
		return rest
	}
	n := start()
	login := kgo.SASL(plain.Auth{User: "ann", Pass: "secret"}.AsMechanism())
	admin := kadm.NewClient(testkit.NewClient(t, kgo.SeedBrokers(n.out.find(t, `clients +(\S+)`)), login))
	if _, err := admin.AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{{User: "ann", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: "pw"}}); err != nil {
		t.Fatal(err)
	}
	keys := func() int {
		log, _ := os.ReadFile(filepath.Join(dir, "__cluster_metadata-0", "00000000000000000000.log"))
		return bytes.Count(log, []byte(image.SaltKeyRecord("").Name))
	}
	testkit.Until(t, "the key", func() bool { return keys() > 0 })
	if _, err := admin.CreateTopic(t.Context(), 1, 1, nil, "later"); err != nil { // all have the key when they have this
		t.Fatal(err)
	}
	before := salt(n)
	admin.Close()
	n.end(t)
	n = start()
	defer n.end(t)
	if after := salt(n); after != before || before == "" || keys() != 1 {
		t.Errorf("%q before a restart, and %q after it", before, after)
	}
}
