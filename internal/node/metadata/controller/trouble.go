package controller

import (
	"encoding/binary"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/apis"
)

// A broker gives up its partitions only to brokers that are doing better, and gets them back only when it has recovered.
// Leaders go by the same rule for slow disks (replica/partition/better.go).
const (
	stuckTag       apis.Number = 10_032
	onlyHangsTag   apis.Flag   = 10_033
	unreachableTag             = 10_034
	slowTag        apis.Number = 10_035
	// From these times on, a broker is too stuck to take a partition over, and too slow to get one back.
	tooStuckMs, tooSlowMs = 2000, 500
	// betterFactor says how much shorter a broker must have waited for its disks to be doing better than another.
	betterFactor = 4
	// maxUnreachable limits what is remembered of one heartbeat.
	maxUnreachable = 1024
)

// Trouble is what a broker says in its heartbeats about its disks, and about the other brokers.
type Trouble struct {
	// StuckMs is for how long one of its disks has left a call waiting, and has done nothing else.
	StuckMs int64
	// SlowMs is how long one of its disks has lately taken for its fsyncs, or 0.
	SlowMs int64
	// OnlyHangs is set if a disk that hangs is its only reason to ask for fencing.
	OnlyHangs bool
	// Unreachable are the brokers that it cannot connect to as a follower.
	Unreachable []int32
}

// AddTo adds nothing for a broker without any trouble.
func (t Trouble) AddTo(req *kmsg.BrokerHeartbeatRequest) {
	if t.StuckMs > 0 {
		stuckTag.Set(&req.UnknownTags, t.StuckMs)
	}
	if t.SlowMs > 0 {
		slowTag.Set(&req.UnknownTags, t.SlowMs)
	}
	if t.OnlyHangs {
		onlyHangsTag.Set(&req.UnknownTags)
	}
	var ids []byte
	for _, id := range t.Unreachable {
		ids = binary.BigEndian.AppendUint32(ids, uint32(id))
	}
	if ids != nil {
		req.UnknownTags.Set(unreachableTag, ids)
	}
}

func troubleIn(req *kmsg.BrokerHeartbeatRequest) Trouble {
	t := Trouble{StuckMs: max(0, stuckTag.Or(&req.UnknownTags, 0)), OnlyHangs: onlyHangsTag.In(&req.UnknownTags)}
	t.SlowMs = max(0, slowTag.Or(&req.UnknownTags, 0))
	ids, _ := apis.FindTag(&req.UnknownTags, unreachableTag)
	for ; len(ids) >= 4 && len(t.Unreachable) < maxUnreachable; ids = ids[4:] {
		t.Unreachable = append(t.Unreachable, int32(binary.BigEndian.Uint32(ids)))
	}
	return t
}

// fencingHelps reports whether a broker that asks for it is to be fenced. If its disk hangs, that helps only a partition
// with another replica in sync that is doing better. The others would lose their leader, and gain nothing.
func (c *Core) fencingHelps(id int32) bool {
	own := c.progress[id].trouble
	if !own.OnlyHangs {
		return true
	}
	var better []int32
	for other, pr := range c.progress {
		if other != id && c.isActive(other) && pr.trouble.StuckMs <= own.StuckMs/betterFactor {
			better = append(better, other)
		}
	}
	if len(better) == 0 {
		return false
	}
	for k := range keys(c.index.isr[id]) {
		if part, ok := c.now().Topics.Partition(k.TopicID, k.Partition); ok && slices.ContainsFunc(better, part.InISR) {
			return true
		}
	}
	return false
}

func (c *Core) troubleOf(id int32) Trouble {
	if pr := c.progress[id]; pr != nil {
		return pr.trouble
	}
	return Trouble{}
}

// canTakeOver reports whether a broker is doing better than a leader that wants to hand over. One that only does not
// fetch may be waiting for its own disk.
func (c *Core) canTakeOver(id, leader int32, isCutOff bool) bool {
	t := c.troubleOf(id)
	return t.StuckMs < tooStuckMs && (!isCutOff || slices.Contains(t.Unreachable, leader))
}

// isSlowerThan reports whether a broker has a lastingly slow disk, and another is doing better.
func (c *Core) isSlowerThan(id, other int32) bool {
	slowMs := c.troubleOf(id).SlowMs
	return slowMs >= tooSlowMs && c.troubleOf(other).SlowMs <= slowMs/betterFactor
}

// isUnreachable reports whether some broker could not follow this one.
func (c *Core) isUnreachable(id int32) bool {
	for other, pr := range c.progress {
		if slices.Contains(pr.trouble.Unreachable, id) && c.isActive(other) {
			return true
		}
	}
	return false
}
