package consume

import (
	"bytes"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// withoutLeader returns the metadata of a cluster with one broker, whose topic has a partition without a leader.
func withoutLeader(req *kmsg.MetadataRequest, address, topic string) *kmsg.MetadataResponse {
	host, port, _ := net.SplitHostPort(address)
	number, _ := strconv.Atoi(port)
	resp := req.ResponseKind().(*kmsg.MetadataResponse)
	resp.Brokers = []kmsg.MetadataResponseBroker{{Host: host, Port: int32(number)}}
	resp.Topics = []kmsg.MetadataResponseTopic{{
		Topic:      &topic,
		Partitions: []kmsg.MetadataResponseTopicPartition{{ErrorCode: kerr.LeaderNotAvailable.Code, Leader: -1}},
	}}
	return resp
}

// startWithTea starts a cluster whose topic orders has one record.
func startWithTea(t *testing.T) (fake *kfake.Cluster, address string) {
	t.Helper()
	fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(fake.Close)
	address = fake.ListenAddrs()[0]
	if err := testkit.ClientOf(t, address).ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("tea")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	return fake, address
}

// consumeOrders returns the command's standard output and standard error together.
func consumeOrders(t *testing.T, address string, flags ...string) (string, error) {
	t.Helper()
	var out bytes.Buffer
	a := &app.App{In: strings.NewReader(""), Out: &out, Err: &out}
	root := &cobra.Command{Use: "tidemark", SilenceUsage: true, SilenceErrors: true}
	a.Bind(root)
	root.AddCommand(Command(a))
	root.SetArgs(append([]string{"-b", address, "--timeout", "1m", "consume", "orders"}, flags...))
	err := root.ExecuteContext(t.Context())
	return out.String(), err
}

func TestConsumeWaitsForAnElectionAtItsStart(t *testing.T) {
	fake, address := startWithTea(t)
	var lookups atomic.Int32
	fake.ControlKey(int16(kmsg.Metadata), func(request kmsg.Request) (kmsg.Response, error, bool) {
		fake.KeepControl()
		req := request.(*kmsg.MetadataRequest)
		if len(req.Topics) == 0 || lookups.Add(1) > 5 {
			return nil, nil, false
		}
		return withoutLeader(req, address, "orders"), nil, true
	})
	if out, err := consumeOrders(t, address, "--exit-at-end"); err != nil || out != "tea\n" {
		t.Errorf("it printed %q, and ended with %v", out, err)
	}
}
