package server

import (
	"context"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"
)

// singleWithLogin are the settings of a node that names no controller listener.
var singleWithLogin = []string{
	"listeners=SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms=PLAIN",
	`listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_ann="secret";`,
}

// servesWithoutLogin reports whether a controller listener answers a request that is not part of a login.
func servesWithoutLogin(t *testing.T, addr string) bool {
	t.Helper()
	c, err := new(net.Dialer).DialContext(t.Context(), "tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err = c.Write(kmsg.NewRequestFormatter().AppendRequest(nil, &kmsg.DescribeACLsRequest{Version: 3}, 1)); err != nil {
		t.Fatal(err)
	}
	_ = c.SetReadDeadline(time.Now().Add(time.Minute))
	n, _ := c.Read(make([]byte, 4))
	return n > 0
}

func TestOnlyASecuredSingleNodeDemandsALoginAtItsOwnController(t *testing.T) {
	t.Parallel()
	const controllers = `controllers +(\S+)`
	open := startNode(t, t.TempDir())
	if !servesWithoutLogin(t, open.out.find(t, controllers)) {
		t.Error("the controller of an open node demands a login")
	}
	open.end(t)

	dir := t.TempDir()
	for topic, more := range [][]string{nil, {withAuthorizer, "super.users=User:ann"}} { // the second start has another login
		n := startNode(t, dir, slices.Concat(singleWithLogin, more)...)
		if servesWithoutLogin(t, n.out.find(t, controllers)) {
			t.Fatalf("%v: the controller serves a client without a login", more)
		}
		cl, err := kgo.NewClient(kgo.SeedBrokers(n.out.find(t, `clients +(\S+)`)), kgo.SASL(plain.Auth{User: "ann", Pass: "secret"}.AsMechanism()))
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		name := string(rune('a' + topic))
		if _, err = kadm.NewClient(cl).CreateTopic(ctx, 1, 1, nil, name); err != nil {
			t.Errorf("%v: %v", more, err)
		} else if err = cl.ProduceSync(ctx, &kgo.Record{Topic: name}).FirstErr(); err != nil {
			t.Errorf("%v: %v", more, err)
		}
		cancel()
		cl.Close()
		n.end(t)
	}
}
