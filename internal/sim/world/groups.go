package world

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// consumeInGroup reads all topics in a group whose members are killed now and then. A member commits only what it has
// handled, so the group must get every record of a topic that keeps them all.
func consumeInGroup(w *world) {
	handled := map[*write]bool{}
	w.checkInTheEnd("a group gets every record", func(context.Context) error {
		for _, t := range w.topics {
			if wr := t.firstUnhandled(handled); wr != nil {
				return fmt.Errorf("the group has not got %v", wr)
			}
		}
		return nil
	})
	options := []kgo.Opt{
		kgo.ConsumerGroup("readers"),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.AutoCommitInterval(2 * time.Second),
		kgo.SessionTimeout(6 * time.Second),
		kgo.RebalanceTimeout(6 * time.Second),
		kgo.HeartbeatInterval(time.Second),
		kgo.MetadataMaxAge(noticeGrowthWithin),
		kgo.ConsumeTopics(w.topicNames()...),
	}
	if choose(w, "group-protocol", "classic", "consumer") == "consumer" {
		options = append(options, kgo.ServerSideBalancer())
	}
	for range choose(w, "group-members", 1, 1, 2) {
		go w.keepMember(options, handled)
	}
}

// firstUnhandled returns a record that the topic still owes to a group, or nil.
func (t *topic) firstUnhandled(handled map[*write]bool) *write {
	for _, p := range t.partitions {
		for _, wr := range p.writes {
			if wr.isPromised() && t.keepsAll() && !handled[wr] {
				return wr
			}
		}
	}
	return nil
}

func (w *world) keepMember(options []kgo.Opt, handled map[*write]bool) {
	for {
		member := w.office.Start(func() {
			for client := w.client(options...); ; {
				client.PollFetches(context.Background()).EachRecord(func(r *kgo.Record) {
					w.count("records read in a group")
					handled[w.consumed(w.partitionOf(r.Topic, r.Partition), r)] = true
				})
			}
		})
		time.Sleep(w.UpTo(time.Minute))
		if w.isOver {
			return
		}
		member.Kill()
	}
}

// followTails reads every partition with read_uncommitted, which must still end at the high watermark.
func followTails(w *world) {
	for client := w.client(kgo.ConsumeTopics(w.topicNames()...), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart())); ; {
		client.PollFetches(context.Background()).EachRecord(func(r *kgo.Record) { w.fetched(w.partitionOf(r.Topic, r.Partition), r) })
	}
}

const counterGroup = "counter"

// commitOffsets commits ever higher offsets outside of a transaction. No later fetch may return less than was confirmed.
// Each commit comes from a client of its own once one has failed, so that no late request can undo a newer one.
func commitOffsets(w *world) {
	confirmed := int64(-1)
	var unconfirmed []int64
	check := func(ctx context.Context) error {
		least := confirmed
		if len(unconfirmed) > 0 {
			least = min(least, unconfirmed[0]) // the request may arrive at any later time
		}
		offset, err := w.committedOffset(ctx, counterGroup)
		if err == nil && offset < least && !w.hasLostInternalTopic() {
			w.fail("a confirmed commit stays", "the group has committed %d, and now has %d", least, offset)
		}
		return err
	}
	w.checkInTheEnd("a confirmed commit stays", check)
	admin := kadm.NewClient(w.client(kgo.RequestRetries(0)))
	for next := int64(0); !w.isOver; next++ {
		time.Sleep(w.UpTo(300 * time.Millisecond))
		var offsets kadm.Offsets
		offsets.AddOffset(w.topics[0].name, 0, next, -1)
		ctx, cancel := context.WithTimeout(context.Background(), stepTimeout)
		answers, err := admin.CommitOffsets(ctx, counterGroup, offsets)
		cancel()
		switch {
		case err != nil:
			unconfirmed = append(unconfirmed, next)
		case answers.Error() == nil:
			w.count("confirmed commits")
			confirmed = next
		}
	}
}

// committedOffset returns the offset of a group in the first partition of the run, or -1.
func (w *world) committedOffset(ctx context.Context, group string) (int64, error) {
	offsets, err := w.admin.FetchOffsets(ctx, group)
	if err = errors.Join(err, offsets.Error()); err != nil {
		return -1, err
	}
	if found, ok := offsets.Lookup(w.topics[0].name, 0); ok {
		return found.At, nil
	}
	return -1, nil
}
