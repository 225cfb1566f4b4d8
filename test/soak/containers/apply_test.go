package containers

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

const asCode = `
apply:
  topics: {orders: {partitions: 2, config: {retention.ms: 2592000000}}}
  users: {billing: {secret: billing}}
  acls: [allow billing --consume orders --group billing]
  quotas: [{user: billing, consumer_byte_rate: 10MiB}]`

func (r *release) addPassword() {
	r.kubectl("create", "secret", "generic", "billing", "--from-literal", "password=a-long-enough-password")
}

func (r *release) wantWhatIsCode() {
	r.t.Helper()
	out := r.tidemark("apply", "--export")
	for _, want := range []string{"orders:", "partitions: 2", "billing:", "allow ", "consumer_byte_rate"} {
		if !strings.Contains(out, want) {
			r.t.Errorf("the cluster lacks %q:\n%s", want, out)
		}
	}
}

func TestTopicsAndUsersAsCode(t *testing.T) {
	r := newRelease(t, "{replicas: 1, security: {secret: tidemark-keys}}", asCode)
	authority, _ := r.makeKeysAndPassword(1)
	r.addPassword()
	r.upgrade(1)
	r.wantWhatIsCode()
	client := testkit.NewClient(t, r.login(authority, "billing", "a-long-enough-password")...)
	defer client.Close()
	if topics, err := kadm.NewClient(client).ListTopics(t.Context()); err != nil || !topics.Has("orders") {
		t.Errorf("billing sees %v: %v", topics.Names(), err)
	}
	r.wantRefusal(r.tryUpgrade("apply: {topics: {orders: {partitions: 3}}}"), "change plan")
	r.wantWhatIsCode()
}
