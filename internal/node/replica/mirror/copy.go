package mirror

import (
	"fmt"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

const (
	// The pause after a failure grows from minPauseMs to maxPauseMs. A hold always has the longest.
	minPauseMs = 50
	maxPauseMs = 1000
)

// Local is the leader's partition at one moment.
type Local struct {
	State         mirroring.State
	Start, End    int64
	HighWatermark int64
	// UnderMinISR means that an append would be refused, and that the high watermark stands still.
	UnderMinISR bool
}

func (l Local) empty() bool { return l.Start >= l.End }

// Copy is what a leader knows about the copy of one partition.
type Copy struct {
	// comparedEnd is the log end at which both logs are known to agree, or mirroring.Unknown.
	comparedEnd int64
	// uncomparedBelow is the last log end at which the copy went on although the source no longer had its last batch.
	uncomparedBelow int64
	// doubted is set once the source has shown that it lacks records of this log. It may have given their offsets to
	// others, so only a comparison that succeeds lets the copy go on.
	doubted bool
	// mayDrop is set once this leader has found that the source continues the log, or has held it as GONE in the state
	// following, which only a person ends. Until then an earlier leader may have had doubts.
	mayDrop bool
	// misplaced is set while the next batch has a wrong base offset. Only the batch after it shows that, so a small
	// answer will not do.
	misplaced bool
	// awaited is the log end before the last append. The next fetch waits until that is committed, or the leader would
	// run away from its followers.
	awaited int64

	hold       mirroring.Hold
	holdNumber int64
	holdReason string
	link       mirroring.Link
	linkReason string

	pauseMs     int64
	notBeforeMs int64

	progress progress
}

// New returns the Copy of a leader that has not asked the source yet.
func New() *Copy {
	return &Copy{comparedEnd: mirroring.Unknown, link: mirroring.LinkConnecting, progress: newProgress()}
}

// Question is what to ask of the source.
type Question struct {
	// Offset is where to fetch.
	Offset int64
	// End is the log end for which the answer holds.
	End int64
	// Compares means that Offset is the last one of the log, and that Fetched needs Tail.Last.
	Compares bool
	// Probes means that the answer is unlikely to be appended, so that a small one will do.
	Probes bool
}

// Wait says why there is nothing to ask now.
type Wait int8

// The reasons to wait.
const (
	NoWait    Wait = iota
	ForPause       // the last attempt has failed, or the copy has ended
	ForCommit      // the followers or the disk have to catch up, which takes a moment
)

// Next returns the next question to the source.
func (c *Copy) Next(nowMs int64, l Local) (Question, Wait) {
	switch {
	case !l.State.Copies() || nowMs < c.notBeforeMs:
		return Question{}, ForPause
	case l.HighWatermark < min(c.awaited, l.End) && !l.UnderMinISR:
		return Question{}, ForCommit
	}
	q := Question{Offset: l.End, End: l.End, Probes: (c.hold != "" || c.link == mirroring.LinkBlocked) && !c.misplaced}
	if c.comparedEnd != l.End && !l.empty() {
		q.Offset = l.End - 1
		q.Compares = true
	}
	return q, NoWait
}

// NotBeforeMs returns when the pause after the last failure ends.
func (c *Copy) NotBeforeMs() int64 { return c.notBeforeMs }

// Interrupted notes that the next answer may come from another log: the connection is new, or the source's leader.
func (c *Copy) Interrupted() { c.comparedEnd = mirroring.Unknown }

// Failed notes that the source could not be asked, or that its answer could not be used. A hold stays.
func (c *Copy) Failed(nowMs int64, link mirroring.Link, reason string) {
	c.Interrupted()
	c.link = link
	c.linkReason = reason
	c.pauseMs = min(max(2*c.pauseMs, minPauseMs), maxPauseMs)
	c.notBeforeMs = nowMs + c.pauseMs
}

// Refused notes an error code of the source, other than those that Fetched knows.
func (c *Copy) Refused(nowMs int64, code kerrors.Code) {
	link := mirroring.LinkUnavailable
	if code == kerrors.TopicAuthorizationFailed {
		link = mirroring.LinkDenied
	}
	c.Failed(nowMs, link, "the source answers "+code.Name())
}

// holdAs holds the partition until a later answer shows that the reason has passed.
func (c *Copy) holdAs(nowMs int64, hold mirroring.Hold, number int64, reason string) Step {
	c.Interrupted()
	c.answers()
	c.hold = hold
	c.holdNumber = number
	c.holdReason = reason
	c.notBeforeMs = nowMs + maxPauseMs
	return Step{}
}

func (c *Copy) answers() {
	c.link = mirroring.LinkUp
	c.linkReason = ""
}

// goesOn notes that the source continues this log at end.
func (c *Copy) goesOn(end int64) {
	c.answers()
	c.comparedEnd = end
	c.doubted = false
	c.mayDrop = true
	c.hold = ""
	c.holdNumber = 0
	c.holdReason = ""
	c.pauseMs = 0
	c.progress.reached(end)
}

// Found is what the source's metadata says about the partition.
type Found struct {
	ID mirroring.SourceID
	// Code is the error of the topic.
	Code       kerrors.Code
	Partitions int32
	// Leaderless means that the partition has no leader at the source.
	Leaderless bool
	// NoBrokers means that the answer names no broker. A broker with ZooKeeper answers so after its start, until its
	// controller has sent it the metadata, and calls every topic unknown meanwhile.
	NoBrokers bool
}

// LookedUp reports whether the metadata shows the topic of mirror.source.id, with a leader for the partition.
func (c *Copy) LookedUp(nowMs int64, want mirroring.SourceID, partition int32, f Found) bool {
	c.Interrupted()
	var other string
	switch {
	case f.NoBrokers:
		c.Failed(nowMs, mirroring.LinkUnavailable, "a broker of the source has answered before it has the cluster's metadata")
		return false
	case f.ID.ClusterID != want.ClusterID && f.ID.TopicID == want.TopicID:
		other = fmt.Sprintf("the client file leads to cluster %s, which %s; the mirror is of %s",
			f.ID.ClusterID, mirroring.RestoredSource, want.ClusterID)
	case f.ID.ClusterID != want.ClusterID:
		other = fmt.Sprintf("the client file leads to cluster %s, and the mirror is of %s", f.ID.ClusterID, want.ClusterID)
	case f.Code == kerrors.UnknownTopicOrPartition:
		other = "the source has no such topic"
	case f.Code != kerrors.None:
		c.Refused(nowMs, f.Code)
		return false
	case f.ID.TopicID.IsZero():
		other = "the source names no topic id; it needs Kafka 2.8 or later"
	case f.ID.TopicID != want.TopicID:
		other = fmt.Sprintf("the source's topic has the id %s, and the mirror is of %s", f.ID.TopicID, want.TopicID)
	case partition >= f.Partitions:
		other = fmt.Sprintf("the source's topic has no partition %d", partition)
	case f.Leaderless:
		c.Failed(nowMs, mirroring.LinkUnavailable, "the partition has no leader at the source")
		return false
	default:
		return true
	}
	c.holdAs(nowMs, mirroring.OtherTopic, 0, other)
	return false
}

// Hold returns the present hold and its reason. It is empty if there is none.
func (c *Copy) Hold() (hold mirroring.Hold, reason string) { return c.hold, c.holdReason }
