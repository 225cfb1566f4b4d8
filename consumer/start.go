package consumer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/consumer/beacon"
	"github.com/tidemark-io/tidemark/consumer/internal/assignment"
	"github.com/tidemark-io/tidemark/consumer/internal/startpos"
	"github.com/tidemark-io/tidemark/internal/client/logbounds"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/wait"
)

type fetchedKey struct {
	topic string
	id    types.UUID // set if the answer has topic ids instead of names
	part  int32
}

type fetchedOffset struct {
	offset int64
	epoch  int32
	text   string
}

// onFetched keeps the OffsetFetch answer, because the client discards the commit
// metadata.
func (l *loop) onFetched(_ context.Context, _ *kgo.Client, resp *kmsg.OffsetFetchResponse) error {
	l.fetched = map[fetchedKey]fetchedOffset{}
	put := func(topic string, id [16]byte, part int32, o fetchedOffset, meta *string) {
		if meta != nil {
			o.text = *meta
		}
		k := fetchedKey{topic: topic, part: part}
		if topic == "" {
			k.id = id
		}
		l.fetched[k] = o
	}
	for _, g := range resp.Groups {
		for _, t := range g.Topics {
			for _, p := range t.Partitions {
				put(t.Topic, t.TopicID, p.Partition, fetchedOffset{p.Offset, p.LeaderEpoch, ""}, p.Metadata)
			}
		}
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			put(t.Topic, [16]byte{}, p.Partition, fetchedOffset{p.Offset, p.LeaderEpoch, ""}, p.Metadata)
		}
	}
	return nil
}

// bounds is what the cluster knows about the topics of an assignment.
type bounds struct {
	logs        *logbounds.Bounds
	retentionMs map[string]int64
	group       kadm.OffsetResponses // read only if a partition has no commit
	recreated   map[string]bool      // the topics that were deleted and created again
	clusterID   string
}

// begin is the decision about where one partition begins.
type begin struct {
	tp               types.TopicPartition
	topicID          types.UUID
	home             uint32 // see beacon.HomeOf
	start            int64
	epoch            int32
	committed        int64
	commitEpoch      int32 // -1 unknown
	restored         beacon.Set
	restoredEpoch    int32
	since            int32
	held             error
	d                startpos.Decision
	logStart, logEnd int64
	retentionMs      int64
	stoppedMs        int64
	foreign          string
	movedFrom        int64
	newPartition     bool
	younger          bool  // the partition is known to be younger than the group
	ignored          int64 // a commit that was made for a deleted topic, or Absent
	hasBeacon        bool
	before           beacon.Beacon // of the previous owner, if hasBeacon
	unknown          bool          // the log bounds could not be read yet
	refused          bool          // OnAssigned returned an error
}

// adjust decides where every newly assigned partition begins. The client calls it before
// it fetches anything of them. If adjust returns an error, the client joins the group
// again and repeats the call.
func (l *loop) adjust(ctx context.Context, offsets map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
	<-l.clientReady
	if len(offsets) == 0 {
		return offsets, nil
	}
	begun := time.Now()
	b, err := l.agreedBounds(ctx, offsets)
	if err != nil {
		return nil, err
	}
	l.call(func() { b.recreated = l.recreated(b.logs.Topics) })
	var begins []begin
	for topic, ps := range offsets {
		since := l.sinceOf(b, topic)
		if slices.ContainsFunc(l.commitsOf(b, topic), func(f fetchedOffset) bool { return b.isForDeleted(topic, f) }) {
			b.recreated[topic] = true
		}
		for partition := range ps {
			bg := l.decide(b, types.TopicPartition{Topic: topic, Partition: partition}, since)
			l.ask(ctx, &bg)
			ps[partition] = kgo.NewOffset().At(bg.start).WithEpoch(bg.epoch)
			begins = append(begins, bg)
		}
	}
	if !l.call(func() { l.beginAll(begins, nowMs()); l.total.AssignTime += time.Since(begun) }) {
		return nil, ErrClosed
	}
	return offsets, nil
}

// ask calls OnAssigned, unless the partition is held for another reason.
func (l *loop) ask(ctx context.Context, bg *begin) {
	if l.cfg.OnAssigned == nil || bg.held != nil && !bg.refused {
		return
	}
	bg.held = nil
	ctx = context.WithValue(ctx, topicIDKey{}, bg.topicID)
	if err := l.cfg.OnAssigned(ctx, bg.tp.Topic, bg.tp.Partition, bg.start); err != nil {
		bg.held = fmt.Errorf("OnAssigned refused offset %d: %w", bg.start, err)
	}
	bg.refused = bg.held != nil
}

// fetchedFor finds a partition in the last OffsetFetch answer, by topic name or id.
func (l *loop) fetchedFor(b *bounds, tp types.TopicPartition) (fetchedOffset, bool) {
	if f, ok := l.fetched[fetchedKey{topic: tp.Topic, part: tp.Partition}]; ok {
		return f, true
	}
	f, ok := l.fetched[fetchedKey{id: b.logs.Topics[tp.Topic].ID, part: tp.Partition}]
	return f, ok
}

// sinceOf returns how many partitions the topic had when the group first consumed it.
// That is the smallest count in any commit metadata of the group, or 0 if none has a
// count.
func (l *loop) sinceOf(b *bounds, topic string) int32 {
	since := int32(0)
	for _, commit := range l.commitsOf(b, topic) {
		if bc, err := beacon.Decode(commit.text); err == nil && bc.Since > 0 && (since == 0 || bc.Since < since) {
			since = bc.Since
		}
	}
	return since
}

// commitsOf returns the commits of the group in a topic, as far as they were read.
func (l *loop) commitsOf(b *bounds, topic string) (commits []fetchedOffset) {
	for _, o := range b.group[topic] {
		commits = append(commits, fetchedOffset{o.At, o.LeaderEpoch, o.Metadata})
	}
	for partition := range int32(len(b.logs.Topics[topic].Partitions)) {
		if f, ok := l.fetchedFor(b, types.TopicPartition{Topic: topic, Partition: partition}); ok {
			commits = append(commits, f)
		}
	}
	return commits
}

func (l *loop) decide(b *bounds, tp types.TopicPartition, since int32) begin {
	bg := begin{tp: tp, epoch: -1, committed: Absent, since: since, retentionMs: -1, movedFrom: Absent, ignored: Absent}
	bg.topicID = b.logs.Topics[tp.Topic].ID
	bg.home = beacon.HomeOf(b.clusterID, tp.Topic)
	f, ok := l.fetchedFor(b, tp)
	if b.isForDeleted(tp.Topic, f) {
		bg.ignored = f.offset
		f = fetchedOffset{offset: Absent, epoch: -1}
	}
	if ok && f.offset >= 0 {
		bg.committed = f.offset
	}
	if ms, known := b.retentionMs[tp.Topic]; known {
		bg.retentionMs = ms
	}
	others := false
	for p, o := range b.group[tp.Topic] {
		others = others || p != tp.Partition && o.Err == nil && o.At >= 0
	}
	bg.newPartition = startpos.IsNew(tp.Partition, since, others && l.cfg.Start != StartNone)
	bg.younger = since > 0 && bg.newPartition
	if b.recreated[tp.Topic] && l.cfg.Start != StartNone { // all its records were written after the group had begun
		bg.newPartition = true
		bg.younger = true
	}
	if bg.since == 0 { // no metadata has the count yet, so write it from now on
		bg.since = int32(len(b.logs.Topics[tp.Topic].Partitions))
		if others {
			bg.since = min(bg.since, tp.Partition)
		}
	}
	bg.commitEpoch = f.epoch
	bg.locate(b.logs, l.cfg.Start)
	bg.readBeacon(f)
	return bg
}

// locate decides from the log bounds where the partition begins.
func (bg *begin) locate(logs *logbounds.Bounds, policy Start) {
	topic, partition := bg.tp.Topic, bg.tp.Partition
	bg.logStart, bg.logEnd = at(logs.LogStart, topic, partition), at(logs.HighWatermark, topic, partition)
	bg.unknown, bg.held = false, nil
	switch {
	case bg.logStart != Absent && bg.logEnd != Absent:
		bg.d = startpos.Decide(startpos.Input{
			Committed: bg.committed, HasEpoch: bg.commitEpoch >= 0, LogStart: bg.logStart, LogEnd: bg.logEnd,
			Policy: startpos.Policy(policy), New: bg.newPartition,
		})
		if bg.d.Held != "" {
			bg.held = &StartError{Topic: topic, Partition: partition, Offset: bg.committed, LogStart: bg.logStart, LogEnd: bg.logEnd, Reason: bg.d.Held}
		}
	case bg.committed != Absent: // repair moves it if it is out of range
		bg.d = startpos.Decision{Offset: bg.committed, UsesCommit: true}
	default: // hold only this partition, so that the others can start
		bg.unknown = true
		bg.held = fmt.Errorf("the log bounds of %s cannot be read yet", bg.tp)
	}
	bg.start = bg.d.Offset
}

// readBeacon restores from the commit metadata which records an earlier owner finished.
// It ignores metadata of other software, and metadata that was written for another
// offset. Every record from the committed offset on is then processed.
func (bg *begin) readBeacon(f fetchedOffset) {
	if bg.committed == Absent || f.text == "" {
		if bg.d.UsesCommit {
			bg.epoch = f.epoch
		}
		return
	}
	bc, err := beacon.Decode(f.text)
	if err != nil {
		bg.foreign = err.Error()
	} else {
		bg.hasBeacon = true
		bg.before = bc
		bg.stoppedMs = max(0, wallMs()-bc.AtMs)
		if bc.Effect != bg.committed {
			bg.movedFrom = bc.Effect
		}
	}
	if !bg.d.UsesCommit {
		return
	}
	bg.epoch = f.epoch
	if err == nil && bc.Effect == bg.committed && !bg.otherTopic() {
		// Metadata of older versions does not contain DoneEpoch. The epoch of the commit
		// is a safe lower bound: it is that of the record before the first unfinished
		// one.
		bg.restored, bg.restoredEpoch = bc.Done, max(bc.DoneEpoch, f.epoch)
	}
}

// otherTopic reports whether somebody has brought the commit from a topic with another id. Its offset is used, but
// not its list of finished records. See bounds.isForDeleted.
func (bg *begin) otherTopic() bool {
	return bg.before.TopicID != "" && !bg.topicID.IsZero() && bg.before.TopicID != bg.topicID.String()
}

// readBounds reads the partitions, log bounds and retention of the topics. It retries a
// few times. It fails only if the topics, or commits that are needed, could not be read
// at all.
func (c *Consumer) readBounds(ctx context.Context, offsets map[string]map[int32]kgo.Offset) (*bounds, error) {
	topics := make([]string, 0, len(offsets))
	uncommitted := false
	for t, ps := range offsets {
		topics = append(topics, t)
		for _, o := range ps {
			uncommitted = uncommitted || o.EpochOffset().Offset < 0
		}
	}
	var b *bounds
	var err error
	for try := range 4 {
		if b, err = c.readBoundsOnce(ctx, topics, uncommitted); err == nil {
			return b, nil
		}
		if err := wait.Sleep(ctx, time.Duration(100<<try)*time.Millisecond); err != nil {
			return nil, err
		}
	}
	if b.logs == nil || uncommitted && b.group == nil {
		return nil, fmt.Errorf("consumer: read the bounds of %v: %w", topics, err)
	}
	return b, nil // the bounds of some partitions are missing
}

// readBoundsOnce returns what it could read, and an error if anything is missing.
func (c *Consumer) readBoundsOnce(ctx context.Context, topics []string, group bool) (*bounds, error) {
	b := &bounds{}
	brokers, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, c.prod)
	if err != nil {
		return b, err
	}
	if brokers.ClusterID != nil {
		b.clusterID = *brokers.ClusterID
	}
	logs, err := logbounds.Read(ctx, uncached{c.prod}, topics...)
	if err != nil {
		return b, err
	}
	b.logs = logs
	if err = logs.Err(); group {
		var failed error
		if b.group, failed = c.adm.FetchOffsets(ctx, c.cfg.Group); failed != nil {
			b.group, err = nil, errors.Join(err, failed)
		}
	}
	b.retentionMs = c.retentions(ctx, topics)
	return b, err
}

// retentions returns retention.ms of the topics that delete by time. Topics whose
// settings may not be read are left out; their records are treated as if they were kept
// for ever.
func (c *Consumer) retentions(ctx context.Context, topics []string) map[string]int64 {
	out := map[string]int64{}
	for _, rc := range c.describeTopics(ctx, topics) {
		if ms, ok := retentionOf(rc); ok {
			out[rc.Name] = ms
		}
	}
	return out
}

// describeTopics returns the settings of those topics that we are allowed to describe.
func (c *Consumer) describeTopics(ctx context.Context, topics []string) kadm.ResourceConfigs {
	configs, err := c.adm.DescribeTopicConfigs(ctx, topics...)
	if err != nil && len(topics) > 1 { // kadm stops at the first topic that may not be described
		configs = nil
		for _, topic := range topics {
			if one, err := c.adm.DescribeTopicConfigs(ctx, topic); err == nil {
				configs = append(configs, one...)
			}
		}
	}
	return configs
}

// retentionOf returns retention.ms of a topic, and whether the topic deletes by time.
func retentionOf(rc kadm.ResourceConfig) (int64, bool) {
	deletes, ms := true, int64(-1)
	for _, cfg := range rc.Configs {
		switch {
		case cfg.Value == nil:
		case cfg.Key == "cleanup.policy":
			deletes = *cfg.Value != "compact"
		case cfg.Key == "retention.ms":
			ms, _ = strconv.ParseInt(*cfg.Value, 10, 64)
		}
	}
	return ms, deletes && rc.Err == nil
}

// beginAll creates the assignments of the partitions that were just assigned.
func (l *loop) beginAll(begins []begin, now int64) {
	for _, bg := range begins {
		start := bg.start
		if bg.held != nil && bg.committed != Absent && !bg.d.Truncated {
			start = bg.committed // keep the group's offset, to commit the reason with it
		}
		p := l.newPart(bg.tp, assignment.Options{Start: start, StartEpoch: bg.epoch, Restored: bg.restored, RestoredEpoch: bg.restoredEpoch})
		p.held, p.refused = bg.held, bg.refused
		p.setTopicID(bg.topicID)
		p.home = bg.home
		p.since = bg.since
		p.retentionMs = bg.retentionMs
		p.passed = passed{expired: bg.before.Expired, setAside: bg.before.SetAside}
		if bg.held == nil {
			p.expire(bg.lost())
		}
		p.logStart, p.logEnd, p.stoppedMs = bg.logStart, bg.logEnd, bg.stoppedMs
		p.commit.Committed = bg.committed
		l.add(p)
		if l.cfg.InstanceID != "" && bg.hasBeacon {
			l.total.StaticWait = max(l.total.StaticWait, time.Duration(bg.stoppedMs)*time.Millisecond)
		}
		l.beginEvents(p, bg)
		if bg.unknown || bg.refused {
			go l.startLater(p, bg)
		}
	}
	l.pausedMs = 0
	l.pauseLevel(now) // before the client fetches anything
}

func (l *loop) beginEvents(p *part, bg begin) {
	detail := fmt.Sprintf("log %d..%d", bg.logStart, bg.logEnd)
	if bg.ignored != Absent {
		l.partEvent(EventTopicRecreated, p, bg.ignored, "this commit is ignored: it was made for a deleted topic of the same name", nil)
	}
	switch {
	case bg.held != nil:
		l.partEvent(EventHeld, p, bg.committed, detail, bg.held)
		return
	case bg.d.Truncated:
		l.partEvent(EventTruncated, p, bg.committed, fmt.Sprintf("the committed offset is past the log end; beginning at %d; %s", bg.start, detail), nil)
	case bg.lost() > 0:
		l.partEvent(EventExpired, p, bg.committed, fmt.Sprintf("retention removed %d offsets unread; beginning at %d; %s", bg.lost(), bg.start, detail), nil)
	}
	if bg.foreign != "" {
		l.partEvent(EventForeign, p, bg.committed, bg.foreign, nil)
	}
	if bg.otherTopic() {
		l.partEvent(EventMoved, p, bg.committed, "the commit was made for another topic, with the id "+bg.before.TopicID, nil)
	}
	if bg.movedFrom != Absent {
		l.partEvent(EventMoved, p, bg.committed, fmt.Sprintf("the progress report says %d: somebody moved the offset", bg.movedFrom), nil)
	}
	l.partEvent(EventAssigned, p, bg.start, detail, nil)
}
