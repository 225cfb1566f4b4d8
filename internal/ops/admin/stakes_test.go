package admin

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

func fakeReader(t *testing.T) *cluster.Reader {
	t.Helper()
	fake, cl := startFake(t, kfake.NumBrokers(2))
	fake.ControlKey(kmsg.ListPartitionReassignments.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		fake.KeepControl()
		return req.ResponseKind(), nil, true
	})
	return cluster.New(cl, time.Minute)
}

// wantNewQuestion checks that a plan is within an earlier one until somebody has meddled, and no longer.
func wantNewQuestion(t *testing.T, plan func() (*Plan, error), meddle func() error) {
	t.Helper()
	next := func() *Plan {
		p, err := plan()
		if err != nil || p.Blocked+p.Needless != "" {
			t.Fatalf("%+v, %v", p, err)
		}
		return p
	}
	shown := next()
	if !next().Within(shown.Basis, shown.Stakes) {
		t.Error("the plan has changed by itself")
	}
	if err := meddle(); err != nil {
		t.Fatal(err)
	}
	if now := next(); now.Within(shown.Basis, shown.Stakes) {
		t.Errorf("%v passes for %v", now.Rows, shown.Rows)
	}
}

func TestAReassignmentIsNotForATopicThatWasCreatedSince(t *testing.T) {
	r := fakeReader(t)
	create := func() error {
		_, _, err := Create(t.Context(), r, NewTopic{Name: "orders", Partitions: 1, Replicas: 1}, false)
		return err
	}
	if err := create(); err != nil {
		t.Fatal(err)
	}
	wantNewQuestion(t, func() (*Plan, error) {
		wanted := Assignment{Partitions: []Replicas{{Topic: "orders", Partition: new(int32(0)), Replicas: []int32{0, 1}}}}
		p, _, err := PlanReassign(t.Context(), r, wanted)
		return p, err
	}, func() error { return errors.Join(Delete(t.Context(), r, "orders", types.UUID{}), create()) })
}

func TestAReassignmentIsNotForReplicasThatHaveMovedSince(t *testing.T) {
	basis := func(now string) string { return reassignBasis(&cluster.Layout{}, [][]string{{"orders/0", now, "[2]"}}) }
	if basis("[1]") == basis("[1 3]") {
		t.Error("a replica that was not shown would be deleted")
	}
}

func TestAQuotaDoesNotReplaceALimitThatWasNotShown(t *testing.T) {
	r := fakeReader(t)
	limit := func(rate float64) (*Plan, error) {
		return PlanQuota(t.Context(), r, Entity{ClientID: new("billing")}, map[string]float64{"producer_byte_rate": rate}, nil)
	}
	wantNewQuestion(t, func() (*Plan, error) { return limit(1000) }, func() error {
		p, err := limit(5000)
		if err != nil {
			return err
		}
		return p.Apply(t.Context())
	})
}
