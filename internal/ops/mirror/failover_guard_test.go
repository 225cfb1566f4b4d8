package mirror

import (
	"errors"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
)

func TestAFailoverLeavesAStartingMirrorAloneWhileAReplicaIsOutOfSync(t *testing.T) {
	topic := Topic{Name: "orders", Mirror: mirroring.Settings{State: mirroring.Starting}, Partitions: []Partition{{}, {OutOfSync: true}}}
	run := failing{Failover: Failover{Timeout: time.Minute}}
	if err := run.advance(t.Context(), topic); !errors.Is(err, errStartedApart) {
		t.Errorf("the failover goes on: %v", err)
	}
	topic.Mirror.State = mirroring.Following
	if mayHaveStartedApart(topic) {
		t.Error("a mirror that has caught up once must fail over with a broker down")
	}
}
