package rehearsal

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// site is one of the two clusters, as its clients see it.
type site struct {
	t *testing.T
	// admin is the login of its superuser, and root a client with that login.
	admin rig.Login
	root  *kgo.Client
}

func newSite(t *testing.T, admin rig.Login) *site {
	return &site{t: t, admin: admin, root: testkit.NewClient(t, admin.Options()...)}
}

func (s *site) Login(user string) rig.Login {
	login := s.admin
	login.User, login.Password = user, rig.PasswordOf(user)
	return login
}

func (s *site) ConfigOf(user string) string {
	return testkit.WriteProperties(s.t, s.Login(user).Properties()...)
}

func (s *site) Client(user string, opts ...kgo.Opt) *kgo.Client {
	return testkit.NewClient(s.t, append(s.Login(user).Options(), opts...)...)
}

func (s *site) Admin() *kadm.Client { return kadm.NewClient(s.root) }

// portsPerNode leaves room for a node's listeners, its admin listener and its schema registry.
const portsPerNode = 5

// createCluster types the page's "cluster init" with addresses on loopback, and starts the nodes as that command says.
// It returns the cluster and the URL of its schema registry.
func (o *operator) createCluster() (*site, string) {
	o.t.Helper()
	first := testkit.FreePorts(o.t, 3*portsPerNode)
	var nodes []string
	for i := range 3 {
		nodes = append(nodes, fmt.Sprint("127.0.0.1:", first+i*portsPerNode))
	}
	out := o.once(strings.Replace(o.next("cluster init"), "a.example,b.example,c.example", strings.Join(nodes, ","), 1))
	starts := regexp.MustCompile(`(?m)^ +(tidemark server .*)$`).FindAllStringSubmatch(out, -1)
	if len(starts) != len(nodes) {
		o.t.Fatalf("it should say how to start %d nodes", len(nodes))
	}
	for _, command := range starts {
		o.start(command[1], o.shell(command[1])...)
	}
	o.export()

	ca := o.path("cluster/ca.pem")
	trusted, unread := os.ReadFile(ca)
	file, err := os.ReadFile(o.path("cluster/admin.properties"))
	o.must(unread, err)
	admin := rig.Login{
		Addrs: nodes, Protocol: rig.SASLSSL, Mechanism: rig.Scram512, CAFile: ca, TLS: &tls.Config{RootCAs: x509.NewCertPool()},
		User: "admin", Password: regexp.MustCompile(`password="(\w+)"`).FindStringSubmatch(string(file))[1],
	}
	admin.TLS.RootCAs.AppendCertsFromPEM(trusted)
	s := newSite(o.t, admin)
	testkit.Await(o.t, "all brokers", func(ctx context.Context) error {
		metadata, err := s.Admin().Metadata(ctx)
		if err == nil && len(metadata.Brokers) < len(nodes) {
			err = fmt.Errorf("there are %d", len(metadata.Brokers))
		}
		return err
	})
	return s, regexp.MustCompile(`schema.registry.url=(\S+)`).FindStringSubmatch(out)[1]
}
