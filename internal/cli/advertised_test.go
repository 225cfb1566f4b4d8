package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// TestAdvertisedOutOfReach uses a broker that advertises an address at which nobody
// answers. Every command must end, and name the setting that is wrong.
func TestAdvertisedOutOfReach(t *testing.T) {
	t.Parallel()
	b := testkit.StartServer(t, "", "--set", "advertised.listeners=PLAINTEXT://127.0.0.1:1").Bootstrap()
	create := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: 1, ReplicationFactor: 1}}}
	if made := testkit.Do(testkit.Dial(t, b), create, &kmsg.CreateTopicsResponse{}).Topics[0]; made.ErrorCode != 0 {
		t.Fatalf("%+v", made)
	}
	for _, args := range []string{"produce t", "consume t --count 1", "group list", "topic create t", "lines --once"} {
		t.Run(strings.Fields(args)[0], func(t *testing.T) {
			t.Parallel() // a command may wait for its whole timeout
			var out bytes.Buffer
			code := Main(t.Context(), append(strings.Fields(args), "-b", b, "--timeout", "8s"), Streams{In: strings.NewReader("one\n"), Out: &out, Err: &out}, nil)
			if code != 1 || !strings.Contains(out.String(), "127.0.0.1:1: connect: connection refused") || !strings.Contains(out.String(), "advertised.listeners") {
				t.Errorf("%s: code %d\n%s", args, code, out.String())
			}
		})
	}
}

func TestHealthIsJSONWhenNoBrokerAnswers(t *testing.T) {
	var out, errs strings.Builder
	nobody := fmt.Sprint("127.0.0.1:", testkit.FreePorts(t, 1))
	code := Main(t.Context(), []string{"cluster", "health", "--format", "json", "-b", nobody, "--timeout", "1s"}, Streams{Out: &out, Err: &errs}, nil)
	var report struct {
		Findings []struct{ Kind string }
		Gaps     []any
	}
	err := json.Unmarshal([]byte(out.String()), &report)
	if err != nil || code != 1 || len(report.Findings) != 1 || report.Findings[0].Kind != "cluster_unreachable" || len(report.Gaps) == 0 {
		t.Errorf("exit code %d, %v:\n%s%s", code, err, &out, &errs)
	}
}

func TestAnAddressThatLeadsToAnotherClusterIsNamed(t *testing.T) {
	t.Parallel()
	other := testkit.StartServer(t, "").Bootstrap()
	s := shell{t, testkit.StartServer(t, "", "--set", "advertised.listeners=PLAINTEXT://"+other).Bootstrap()}
	for command, code := range map[string]int{"cluster health": 2, "disk list": 3, "config describe --cluster": 1} {
		s.says(code, "", command, "nother broker or cluster answers at "+other)
	}
}
