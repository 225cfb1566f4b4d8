package consumer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/consumer/beacon"
	"github.com/tidemark-io/tidemark/internal/client/logbounds"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Left to itself, franz-go looks for new partitions every five minutes, and never reads a topic that was
// deleted and created again. So the consumer watches its topics.

const (
	// maxTopicCheck is the longest time between two looks at the topics.
	maxTopicCheck = 5 * time.Second
	// topicRecheck is the wait before a change is looked at again, and the shortest time between two looks.
	topicRecheck = 250 * time.Millisecond
	// revokeCheck is how long a revoke waits to hear whether its topics still exist.
	revokeCheck = 2 * time.Second
)

// topicIDs are the ids that a topic's name has had. They are zero if unknown, as with brokers before Kafka 2.8.
type topicIDs struct {
	read   types.UUID // the one that the group's client reads
	former types.UUID // the one that it read before the topic was created again
}

// uncached is a client that asks a broker for metadata every time.
type uncached struct{ *kgo.Client }

// RequestCachedMetadata implements logbounds.Client.
func (u uncached) RequestCachedMetadata(
	ctx context.Context, req *kmsg.MetadataRequest, _ time.Duration,
) (*kmsg.MetadataResponse, error) {
	return u.Client.RequestCachedMetadata(ctx, req, time.Nanosecond)
}

// idText returns a topic id as Kafka's tools print it, or "" if it is unknown.
func idText(id types.UUID) string {
	if id.IsZero() {
		return ""
	}
	return id.String()
}

// watchTopics runs until the loop ends.
func (l *loop) watchTopics() {
	missing := map[string]bool{}
	for {
		for name, topic := range l.lookAtTopics(context.Background(), l.cfg.Topics...) {
			switch {
			case isAbsent(topic):
				if !missing[name] {
					missing[name] = true
					l.awaitTopic(name)
				}
				l.spareIfDeleted(context.Background(), name, topic)
			case topic.Err == nil:
				l.follow(name, topic)
				if missing[name] {
					delete(missing, name)
					l.cl.ResumeFetchTopics(name)
				}
			}
		}
		if !l.sleep(min(max(l.cfg.BeaconInterval, topicRecheck), maxTopicCheck)) {
			return
		}
	}
}

func isAbsent(topic logbounds.Topic) bool { return errors.Is(topic.Err, kerr.UnknownTopicOrPartition) }

// lookAtTopics returns nothing if no broker answers.
func (l *loop) lookAtTopics(ctx context.Context, topics ...string) map[string]logbounds.Topic {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	found, _ := logbounds.Describe(ctx, uncached{l.c.prod}, topics...)
	return found
}

// sleep waits on another goroutine than the loop's. It returns false when the loop has ended.
func (l *loop) sleep(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-l.dead:
		return false
	}
}

// awaitTopic reports a topic that does not exist, since its name may be misspelt. It also keeps the client from
// asking for the records of a deleted topic as fast as it can.
func (l *loop) awaitTopic(name string) {
	l.cl.PauseFetchTopics(name)
	l.call(func() {
		l.event(Event{
			Kind: EventFetchError, Topic: name, Partition: -1, Offset: Absent,
			Detail: "the topic does not exist; the consumer waits for it", Err: kerr.UnknownTopicOrPartition,
		})
	})
}

// spareIfDeleted stops the commits of the partitions whose topic is deleted, and copies their unfinished records.
// topic is what one broker has under the name.
func (l *loop) spareIfDeleted(ctx context.Context, name string, topic logbounds.Topic) {
	var deleted []*part
	l.call(func() {
		for _, p := range l.partsOf(name) {
			if !p.logDeleted() && (isAbsent(topic) || p.isOlderThan(topic.ID)) {
				deleted = append(deleted, p)
			}
		}
	})
	if len(deleted) == 0 || !l.brokersAgree(ctx, name, topic.ID) {
		return
	}
	l.call(func() {
		for _, p := range deleted {
			p.topicAbsent = true
			if !p.dropped {
				l.keepSpares(p)
			}
		}
	})
}

// spareBeforeRevoke looks at the topics of which a revoke may drop unfinished records. A group takes the partitions
// of a deleted topic away, often before watchTopics has noticed, and no next owner could read those records.
func (l *loop) spareBeforeRevoke(revoked map[string][]int32) {
	var topics []string
	l.call(func() {
		for _, p := range l.live(revoked) {
			if p.a.Unfinished() > 0 && !slices.Contains(topics, p.tp.Topic) {
				topics = append(topics, p.tp.Topic)
			}
		}
	})
	if len(topics) == 0 || l.cfg.QuarantineTopic == "" {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), revokeCheck)
	defer cancel()
	for name, topic := range l.lookAtTopics(ctx, topics...) {
		l.spareIfDeleted(ctx, name, topic)
	}
}

// isOlderThan reports whether the partition is known to be of another topic than the one with the present id.
func (p *part) isOlderThan(present types.UUID) bool {
	return !present.IsZero() && !p.topicID.IsZero() && p.topicID != present
}

// follow makes the group's client read a topic as it is now.
func (l *loop) follow(name string, topic logbounds.Topic) {
	var old types.UUID
	l.call(func() {
		old = l.otherID(name, topic.ID)
		for _, p := range l.partsOf(name) {
			p.topicAbsent = p.topicAbsent && p.isOlderThan(topic.ID)
		}
	})
	if old.IsZero() {
		// The client has no error and no leader for a partition that it has not heard of.
		if leader, _, err := l.cl.PartitionLeader(name, int32(len(topic.Partitions))-1); leader < 0 && err == nil {
			l.cl.ForceMetadataRefresh()
		}
		return
	}
	if l.sleep(topicRecheck) && l.brokersAgree(context.Background(), name, topic.ID) {
		l.restartTopic(name, topicIDs{read: topic.ID, former: old})
	}
}

// brokersAgree reports whether a topic has this id on every broker that answers; one that does not exist has zero.
// Ids have no order, so the deleted topic of a broker that is behind looks like a new one. Taking it for that would
// throw the group's commits away.
func (l *loop) brokersAgree(ctx context.Context, name string, id types.UUID) bool {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	brokers := l.c.prod.DiscoveredBrokers()
	answers := make(chan *kmsg.MetadataResponse, len(brokers))
	for _, broker := range brokers {
		go func() {
			req := kmsg.NewPtrMetadataRequest()
			req.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}}
			resp, _ := req.RequestWith(ctx, broker) // one that is down has no say
			answers <- resp
		}()
	}
	agreed := false
	for range brokers {
		resp := <-answers
		if resp == nil || len(resp.Topics) != 1 {
			continue
		}
		if resp.Topics[0].TopicID != id {
			return false
		}
		agreed = true
	}
	return agreed
}

// agreedBounds reads the bounds for an assignment, until none of its topics has a disputed id.
func (l *loop) agreedBounds(ctx context.Context, offsets map[string]map[int32]kgo.Offset) (*bounds, error) {
	for {
		b, err := l.c.readBounds(ctx, offsets)
		if err != nil || !l.disputed(ctx, b) {
			return b, err
		}
		if !l.sleep(topicRecheck) {
			return nil, ErrClosed
		}
	}
}

// disputed reports whether a topic has another id than this consumer or a commit knows, and not on all brokers.
func (l *loop) disputed(ctx context.Context, b *bounds) bool {
	for name, topic := range b.logs.Topics {
		if topic.ID.IsZero() {
			continue
		}
		changed := false
		l.call(func() { changed = !l.otherID(name, topic.ID).IsZero() })
		for _, partition := range topic.Partitions {
			commit, _ := l.fetchedFor(b, types.TopicPartition{Topic: name, Partition: partition})
			if was, err := beacon.Decode(commit.text); err == nil && was.TopicID != "" {
				changed = changed || was.TopicID != topic.ID.String()
			}
		}
		if changed && !l.brokersAgree(ctx, name, topic.ID) {
			return true
		}
	}
	return false
}

// otherID returns an id other than the present one under which the consumer reads a topic, or zero.
func (l *loop) otherID(name string, present types.UUID) types.UUID {
	if present.IsZero() {
		return types.UUID{}
	}
	for _, p := range l.order {
		if p.tp.Topic == name && p.isOlderThan(present) {
			return p.topicID
		}
	}
	switch ids := l.topicIDs[name]; {
	case ids.read.IsZero():
		l.noteID(name, present)
	case ids.read != present:
		return ids.read
	}
	return types.UUID{}
}

// recreated returns the topics whose names this consumer has read under another id. The group may assign a partition
// of a new topic before watchTopics has seen it.
func (l *loop) recreated(present map[string]logbounds.Topic) map[string]bool {
	again := map[string]bool{}
	for name, topic := range present {
		former := cmp.Or(l.otherID(name, topic.ID), l.topicIDs[name].former)
		again[name] = !former.IsZero() && former != topic.ID
	}
	return again
}

// isForDeleted reports whether a commit was made for a deleted topic of the same name. A client finds the topic of
// a commit by its name, so a late one lands on the new topic, where it would skip records.
//
// A commit with another topic id counts only if somebody has put it here on purpose: it comes from another cluster
// or name, or its offset is not the one for which the beacon was written.
func (b *bounds) isForDeleted(topic string, commit fetchedOffset) bool {
	present := b.logs.Topics[topic].ID
	was, err := beacon.Decode(commit.text)
	if err != nil || was.TopicID == "" || present.IsZero() || was.TopicID == present.String() {
		return false
	}
	copied := was.Home != 0 && was.Home != beacon.HomeOf(b.clusterID, topic)
	return !copied && was.Effect == commit.offset
}

// noteID remembers the id under which the client reads a topic.
func (l *loop) noteID(name string, id types.UUID) {
	if ids := l.topicIDs[name]; !id.IsZero() && id != ids.read && id != ids.former {
		ids.read = id
		l.topicIDs[name] = ids
	}
}

// restartTopic gives up the partitions of a deleted topic and subscribes to the one that has its name. It waits
// for the revoke in between: if the group saw no change, it would not assign the partitions anew.
func (l *loop) restartTopic(name string, ids topicIDs) {
	l.call(func() { l.abandon(name, ids) })
	l.cl.PurgeTopicsFromClient(name)
	giveUp := time.Now().Add(l.cfg.RebalanceTimeout)
	for owned := true; owned && time.Now().Before(giveUp); {
		if !l.sleep(topicRecheck) {
			return
		}
		l.call(func() { owned = len(l.partsOf(name)) > 0 })
	}
	l.cl.AddConsumeTopics(name)
}

// abandon ends the work on the partitions of a deleted topic. They are not committed any more, because their
// offsets would skip records of the new one.
func (l *loop) abandon(name string, ids topicIDs) {
	l.topicIDs[name] = ids
	unfinished := 0
	for _, p := range l.partsOf(name) {
		if p.topicID != ids.read && !p.topicGone {
			p.topicGone = true
			p.a.CloseIntake()
			l.keepSpares(p)
			unfinished += p.a.Unfinished()
		}
	}
	detail := fmt.Sprintf("its id was %s and is %s; unfinished records of the old topic: %d", ids.former, ids.read, unfinished)
	l.event(Event{Kind: EventTopicRecreated, Topic: name, Partition: -1, Offset: Absent, Detail: detail})
}

func (l *loop) partsOf(topic string) (parts []*part) {
	for _, p := range l.order {
		if p.tp.Topic == topic {
			parts = append(parts, p)
		}
	}
	return parts
}

type topicIDKey struct{}

// AssignedTopicID returns the id of the topic about which Config.OnAssigned is called with ctx. See Record.TopicID.
func AssignedTopicID(ctx context.Context) string {
	id, _ := ctx.Value(topicIDKey{}).(types.UUID)
	return idText(id)
}
