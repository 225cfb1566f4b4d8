package group

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/assignor"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/consumer"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/share"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// onlyT is a cluster with the topic t.
type onlyT struct{ consumer.NoMetadata }

func (onlyT) Topic(name string) (assignor.Topic, bool) {
	return assignor.Topic{ID: types.UUID{1}, Partitions: 1}, name == "t"
}

// newShareHost returns a shard that serves share groups, and has loaded these records.
func newShareHost(t *testing.T, log ...logged) *host {
	cfg := NewConfig(config.Defaults())
	cfg.Metadata = func() consumer.Metadata { return onlyT{} }
	cfg.Share.Of = func(string) share.GroupConfig { return share.GroupConfig{SessionMs: 1000, HeartbeatMs: 100} }
	h := &host{t: t, s: NewShard(cfg)}
	for _, l := range log {
		h.apply(l.rec)
	}
	return h
}

// shareBeat sends a heartbeat of the member m of the group g.
func (h *host) shareBeat(epoch int32) error {
	shares, err := h.s.Shares("g")
	if err != nil {
		return err
	}
	req := &kmsg.ShareGroupHeartbeatRequest{GroupID: "g", MemberID: "m", MemberEpoch: epoch, SubscribedTopicNames: []string{"none"}}
	out, err := shares.Heartbeat(wall(0), share.Request{ShareGroupHeartbeatRequest: req})
	h.apply(out.Records...)
	return err
}

// kindsAndOffset returns the types under which g is listed, and its committed offset or -1.
func (h *host) kindsAndOffset() (kinds []string, offset int64) {
	for _, g := range h.s.ListGroups(wall(0), &kmsg.ListGroupsRequest{}, latest) {
		kinds = append(kinds, g.GroupType)
	}
	offset = -1
	if g, ok := h.s.group("g", latest); ok {
		for _, o := range g.offsets.All(latest) {
			offset = o.Offset
		}
	}
	return kinds, offset
}

// cleanedUpTo returns what the cleaner leaves of a log when it has got up to an index, and has dropped the
// tombstones there.
func cleanedUpTo(log []logged, end int) (left []logged) {
	for i, l := range log {
		replaced := i < end && slices.ContainsFunc(log[i+1:end], func(later logged) bool { return string(later.rec.Key) == string(l.rec.Key) })
		if i >= end || !replaced && l.rec.Value != nil {
			left = append(left, l)
		}
	}
	return left
}

// A name goes back and forth between a share group and one with offsets (KAFKA-20254).
func TestQueueTrap13_NameChangesItsKindAndTheLogIsCompacted(t *testing.T) {
	h := newShareHost(t)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	remove := func() {
		out, err := h.s.DeleteGroup(wall(0), "g")
		must(err)
		h.apply(out.Records...)
	}
	commit := func() { h.commit(0, commitReq(9, "g", "t", commitPart{offset: 7})) }
	join, leave := func() { must(h.shareBeat(0)) }, func() { must(h.shareBeat(-1)) }
	for i, step := range []struct {
		do     func()
		kinds  []string
		offset int64
	}{
		{commit, []string{"classic"}, 7}, {remove, nil, -1}, {join, []string{"share"}, -1}, {leave, []string{"share"}, -1},
		{remove, nil, -1}, {commit, []string{"classic"}, 7}, {remove, nil, -1}, {join, []string{"share"}, -1},
	} {
		step.do()
		for end := range len(h.log) + 1 {
			if kinds, offset := newShareHost(t, cleanedUpTo(h.log, end)...).kindsAndOffset(); !cmp.Equal(kinds, step.kinds) || offset != step.offset {
				t.Fatalf("after step %d and a cleaning up to %d, the group is %v at offset %d", i, end, kinds, offset)
			}
		}
	}
}

// A release without share groups has passed over the records of one, and has given its name to consumers.
func TestQueueTrap14_NewerGroupOfTheSameNameSurvives(t *testing.T) {
	kafka, release := newShareHost(t), newShareHost(t)
	if err := kafka.shareBeat(0); err != nil {
		t.Fatal(err)
	}
	release.commit(0, commitReq(9, "g", "t", commitPart{offset: 7}))
	h := newShareHost(t, slices.Concat(kafka.log, release.log)...)
	h.apply(h.s.Loaded(wall(0)).Records...)
	later := wall(0)
	later.TickMs += 5000 // the session of the old member is over
	for out, ok := h.s.FireTimer(later); ok; out, ok = h.s.FireTimer(later) {
		h.apply(out.Records...)
	}
	if err := h.shareBeat(0); kerrors.CodeOf(err) != kerrors.GroupIDNotFound {
		t.Errorf("a share consumer joins: %v", err)
	}
	if kinds, offset := newShareHost(t, h.log...).kindsAndOffset(); !cmp.Equal(kinds, []string{"classic"}) || offset != 7 {
		t.Errorf("the group is %v at offset %d", kinds, offset)
	}
}
