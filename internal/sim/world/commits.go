package world

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/sim/promise"
)

// Each of these topics has one partition in a run.
const (
	offsetsLog     = "__consumer_offsets"
	transactionLog = "__transaction_state"
)

// expectRecordIn is called before a request for which a coordinator must write a record. Call its result when the
// request is confirmed. The high watermark must have risen by then.
func (w *world) expectRecordIn(topic string) (requireStored func(promise.Promise)) {
	w.lookAtMetadata()
	p := w.onlyPartitionOf(topic)
	if p == nil {
		return func(promise.Promise) {} // this request makes the topic
	}
	w.lookAt(p)
	before := p.committed
	return func(kept promise.Promise) {
		w.lookAt(p)
		if p.committed <= before && !p.mayHaveLost {
			w.fail(kept, "a coordinator has confirmed a request, but the high watermark of %v is still %d", p, before)
		}
	}
}

// counter commits ever higher offsets for one group, outside of a transaction.
type counter struct {
	*caller
	group string
	// confirmed is the last offset that was confirmed, or -1.
	confirmed int64
	// unanswered has the offsets of the commits that got no answer. Each may still arrive, and undo a newer one.
	unanswered []int64
}

func (ps *probes) newCounter(name string) *counter {
	return &counter{caller: ps.newCaller(name, []string{offsetsLog}), group: name, confirmed: -1}
}

// commitOffsets fetches the offset after some of its commits, and in the end.
func commitOffsets(ps *probes) {
	c := ps.newCounter("counter")
	c.onNewLeader = append(c.onNewLeader, c.askNewCoordinator)
	ended := make(chan struct{})
	defer close(ended)
	c.checkInTheEnd(promise.CommitStays, func(context.Context) error {
		<-ended // a caller sends one request at a time
		return c.check()
	})
	for next := int64(0); !c.isOver; next++ {
		c.pause(300 * time.Millisecond)
		if !c.commit(next) || c.Chance(30) {
			_ = c.check() // the next one may get an answer
		}
	}
}

// commit reports whether the offset is confirmed.
func (c *counter) commit(offset int64) bool {
	requireStored := c.expectRecordIn(offsetsLog)
	err := c.confirm(offsetsLog, commitRequest(c.group, "", -1, c.topics[0].partitions[0], offset), fmt.Sprintf("of %d for group %s", offset, c.group))
	if errors.Is(err, errNoAnswer) {
		c.unanswered = append(c.unanswered, offset)
	}
	if err != nil {
		return false
	}
	c.count("confirmed commits")
	requireStored(promise.CommitStays)
	c.confirmed = offset
	return true
}

// check requires that the group has its last confirmed offset, a later one, or one whose request may have come late.
func (c *counter) check() error {
	confirmed := c.confirmed
	offset, err := c.fetchOffset(c.group, c.topics[0], c.Chance(50))
	if err == nil && c.isBinding {
		c.requireConfirmed(confirmed, offset)
	}
	return err
}

// requireConfirmed takes the offset that was confirmed before the request, and the one in the answer.
func (c *counter) requireConfirmed(confirmed, offset int64) {
	if offset < confirmed && !slices.Contains(c.unanswered, offset) && !c.topics[0].partitions[0].maySetGroupsBack {
		c.broken(promise.CommitStays, "group %s has committed %d, and now has %d", c.group, confirmed, offset)
	}
}

// deleteCommits commits once for a new group, and deletes that commit or the whole group.
func deleteCommits(ps *probes) {
	c := ps.newCounter("deleter")
	var emptied []string
	for i := 0; !c.isOver; i++ {
		c.pause(2 * time.Second)
		c.group = fmt.Sprint("brief-", i)
		if c.commit(1) && c.deleteCommit() == nil {
			c.count("deleted commits")
			emptied = append(emptied, c.group)
		}
		if len(emptied) > 0 {
			c.requireDeleted(emptied[len(emptied)-1])
			c.requireDeleted(pick(c.world, emptied...))
		}
	}
}

func (c *counter) deleteCommit() error {
	if c.Chance(50) {
		return c.confirm(offsetsLog, &kmsg.DeleteGroupsRequest{Groups: []string{c.group}}, c.group)
	}
	topics := []kmsg.OffsetDeleteRequestTopic{{Topic: c.topics[0].name, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}}}
	return c.confirm(offsetsLog, &kmsg.OffsetDeleteRequest{Group: c.group, Topics: topics}, "of group "+c.group)
}

func (c *counter) requireDeleted(group string) {
	if offset, err := c.fetchOffset(group, c.topics[0], false); err == nil && c.isBinding && offset >= 0 {
		c.broken(promise.CommitIsDeleted, "group %s has the offset %d again", group, offset)
	}
}

// committedOffset returns the offset of a group in the first partition of the run, or -1.
func (w *world) committedOffset(ctx context.Context, group string) (int64, error) {
	offsets, err := w.admin.FetchOffsets(ctx, group)
	if errors.Is(err, kerr.GroupIDNotFound) {
		return -1, nil
	}
	if err = errors.Join(err, offsets.Error()); err != nil {
		return -1, err
	}
	if found, ok := offsets.Lookup(w.topics[0].name, 0); ok {
		return found.At, nil
	}
	return -1, nil
}

// mayHaveLostIn reports whether a fault may have taken records from an internal topic.
func (w *world) mayHaveLostIn(topic string) bool {
	return slices.ContainsFunc(w.partitions, func(p *partition) bool { return p.Topic == topic && p.mayHaveLost })
}
