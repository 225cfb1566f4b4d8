package server

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

func TestProduceAllocationsWithAuditAndObserveMode(t *testing.T) {
	testkit.WithoutRace(t, "it counts allocations")
	if raceEnabled {
		return
	}
	measure := func(allowed string, set ...string) (produce, fetch float64) {
		n := startNode(t, t.TempDir(), append(set, "durability=replicated")...)
		defer n.end(t)
		addr := n.out.find(t, `clients +(\S+)`)
		oneTopic(t, addr)
		c := testkit.Dial(t, addr)
		testkit.Do(c, &kmsg.CreateACLsRequest{Version: 3, Creations: testkit.ACLs(allowed, kmsg.ACLResourceTypeTopic, "t", kadm.OpAll)}, &kmsg.CreateACLsResponse{})
		req, resp := kmsg.NewPtrFetchRequest(), &kmsg.FetchResponse{Version: 12}
		req.Version, req.Topics = 12, []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{kmsg.NewFetchRequestTopicPartition()}}}
		_ = c.C.SetDeadline(time.Time{})
		return produceAllocs(t, c.C, 10), requestAllocs(t, c.C, req, resp)
	}
	produce, fetch := measure("")
	for allowed, observed := range map[string]int{"ANONYMOUS": 0, "another": 2} {
		path := filepath.Join(t.TempDir(), "audit.log")
		p, f := measure(allowed, "authorizer.class.name="+config.StandardAuthorizer, "allow.everyone.if.no.acl.found=true", "authorizer.mode=observe", "audit.log.file="+path)
		if p > produce || f > fetch {
			t.Errorf("with an ACL for %s, Produce allocates %.0f times instead of %.0f, and Fetch %.0f instead of %.0f", allowed, p, produce, f, fetch)
		}
		text, _ := os.ReadFile(path)
		if strings.Count(string(text), `"event":"access"`) != 2 || strings.Count(string(text), `"result":"observed"`) != observed {
			t.Errorf("with an ACL for %s, the audit log is\n%s", allowed, text)
		}
	}
}
