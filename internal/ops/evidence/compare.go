package evidence

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
	"github.com/tidemark-io/tidemark/internal/ops/words"
)

// Level says how serious a note is.
type Level string

// Levels of a note.
const (
	Info    Level = "info"
	Open    Level = "unknown" // a value is missing, so it cannot be decided
	Finding Level = "finding" // something was lost, or does not work
)

// Note is one difference between two evidences, or a value that is missing.
type Note struct {
	Level Level `json:"level"`
	// Cut is how many committed records the log of a partition has lost. Only notes of the
	// check "log" have it.
	Cut  int64  `json:"cut,omitempty"`
	Text string `json:"text"`
}

// Check is one item of the checklist.
type Check struct {
	Name string `json:"check"`
	// Good is what the check has shown if there is no note.
	Good  string `json:"good"`
	Notes []Note `json:"notes"`
}

// Level returns the level of the most serious note, or Info.
func (c *Check) Level() Level {
	worst := Info
	for _, n := range c.Notes {
		if n.Level == Finding || worst == Info {
			worst = n.Level
		}
	}
	return worst
}

func (c *Check) add(l Level, format string, args ...any) {
	c.Notes = append(c.Notes, Note{Level: l, Text: fmt.Sprintf(format, args...)})
}

// Cut returns how many committed records are missing from the logs.
func Cut(checks []Check) int64 {
	var n int64
	for _, c := range checks {
		for _, note := range c.Notes {
			n += note.Cut
		}
	}
	return n
}

// Compare checks a recovery. The checks are always the same nine, from the cluster id to
// the effects. The result of a check is reliable only if those before it have passed.
func Compare(before, after *Evidence) []Check {
	c := comparison{before, after}
	return []Check{c.cluster(), c.nodes(), c.quorum(), c.assignment(), c.epochs(), c.inSync(), c.logs(), c.commits(), c.effects()}
}

type comparison struct{ before, after *Evidence }

func (c comparison) cluster() Check {
	k := Check{Name: "cluster id", Good: "same"}
	if c.before.Cluster.ID != c.after.Cluster.ID {
		k.add(Finding, "OTHER CLUSTER: %s -> %s", c.before.Cluster.ID, c.after.Cluster.ID)
	}
	return k
}

func (c comparison) nodes() Check {
	k := Check{Name: "nodes", Good: "same"}
	for _, n := range c.before.Cluster.Nodes {
		if !c.after.Up(n.ID) {
			k.add(Finding, "%d is GONE", n.ID)
		}
	}
	for _, n := range c.after.Cluster.Nodes {
		if c.before.Up(n.ID) {
			continue
		}
		known := slices.ContainsFunc(c.before.Partitions, func(p Partition) bool { return slices.Contains(p.Replicas, n.ID) })
		if q := c.before.Cluster.Quorum; known || q != nil && slices.Contains(q.Voters, n.ID) {
			k.add(Info, "%d is back", n.ID)
		} else {
			k.add(Info, "%d is new", n.ID)
		}
	}
	return k
}

func (c comparison) quorum() Check {
	k := Check{Name: "quorum", Good: "same leader, all voters follow"}
	was, is := c.before.Cluster.Quorum, c.after.Cluster.Quorum
	if is == nil {
		k.add(Open, "not read after")
		return k
	}
	switch {
	case was == nil:
		k.add(Open, "not read before")
	case was.Leader != is.Leader || was.LeaderEpoch != is.LeaderEpoch:
		k.add(Info, "leader %d -> %d, epoch %d -> %d", was.Leader, is.Leader, was.LeaderEpoch, is.LeaderEpoch)
	}
	if was != nil && !slices.Equal(slices.Sorted(slices.Values(was.Voters)), slices.Sorted(slices.Values(is.Voters))) {
		k.add(Info, "voters %s -> %s", set(was.Voters), set(is.Voters))
	}
	if is.Leader < 0 {
		k.add(Finding, "NO LEADER")
	}
	behind := is.Behind(c.after.Manifest.ToMs)
	for _, b := range behind {
		k.add(Info, "%v", b)
	}
	if len(behind) == 0 && len(k.Notes) > 0 {
		k.add(Info, "all voters follow")
	}
	return k
}

// set formats ids as {1,2,3}.
func set(ids []int32) string {
	parts := make([]string, len(ids))
	for i, id := range ids {
		parts[i] = fmt.Sprint(id)
	}
	return "{" + strings.Join(parts, ",") + "}"
}

// pairs calls do for each partition that both evidences have, unless its topic was created
// again in between. Offsets of two topics cannot be compared.
func (c comparison) pairs(do func(name string, was, is *Partition)) {
	for i := range c.before.Partitions {
		was := &c.before.Partitions[i]
		if is := c.after.Find(was.Topic, was.Partition); is != nil && !again(was, is) {
			do(fmt.Sprintf("%s/%d", was.Topic, was.Partition), was, is)
		}
	}
}

func again(was, is *Partition) bool {
	return !was.TopicID.IsZero() && !is.TopicID.IsZero() && was.TopicID != is.TopicID
}

// among reports whether a name is one of those that were asked for. None means all.
func among(asked []string, name string) bool { return len(asked) == 0 || slices.Contains(asked, name) }

func (c comparison) assignment() Check {
	k := Check{Name: "assignment", Good: "same"}
	told := map[string]bool{}
	for i := range c.before.Partitions {
		was := &c.before.Partitions[i]
		if is := c.after.Find(was.Topic, was.Partition); !told[was.Topic] && (is == nil || again(was, is)) {
			told[was.Topic] = true
			switch {
			case !among(c.after.Manifest.Topics, was.Topic):
				k.add(Open, "%s was left out after", was.Topic)
			case is == nil:
				k.add(Finding, "%s/%d is GONE", was.Topic, was.Partition)
			default:
				k.add(Finding, "%s was DELETED and created again", was.Topic)
			}
		}
	}
	grown := map[string]int{}
	for _, p := range c.after.Partitions {
		if c.before.Find(p.Topic, p.Partition) == nil && among(c.before.Manifest.Topics, p.Topic) {
			grown[p.Topic]++
		}
	}
	for _, p := range c.after.Partitions {
		if n := grown[p.Topic]; n > 0 {
			k.add(Info, "%s has %s more", p.Topic, words.Of(n, "partition"))
			delete(grown, p.Topic)
		}
	}
	c.pairs(func(name string, was, is *Partition) {
		if !slices.Equal(was.Replicas, is.Replicas) {
			k.add(Info, "%s: %s -> %s", name, set(was.Replicas), set(is.Replicas))
		}
	})
	return k
}

func (c comparison) epochs() Check {
	k := Check{Name: "leader epoch", Good: "same"}
	c.pairs(func(name string, was, is *Partition) {
		switch {
		case is.Leader < 0:
			k.add(Finding, "%s has NO LEADER", name)
		case was.Leader < 0:
			k.add(Info, "%s: %d -> %d, leader none -> %d", name, was.LeaderEpoch, is.LeaderEpoch, is.Leader)
		case was.LeaderEpoch != is.LeaderEpoch:
			k.add(Info, "%s: %d -> %d, leader %d -> %d", name, was.LeaderEpoch, is.LeaderEpoch, was.Leader, is.Leader)
		}
	})
	return k
}

func (c comparison) inSync() Check {
	k := Check{Name: "in sync", Good: "same"}
	c.pairs(func(name string, was, is *Partition) {
		from, to := slices.Sorted(slices.Values(was.ISR)), slices.Sorted(slices.Values(is.ISR))
		switch {
		case is.BelowMinISR():
			k.add(Finding, "%s: %s is BELOW MIN ISR %v", name, set(to), is.MinISR)
		case !slices.Equal(from, to):
			k.add(Info, "%s: %s -> %s", name, set(from), set(to))
		}
	})
	return k
}

// logs counts the committed records that the logs do not have any more.
//
// Before, everything below the high watermark was committed, and written in the leader
// epoch of that time or an older one. A new leader that has all of it begins its own epoch
// at or above that offset. If the old epochs end lower in its log, the records in between
// are gone, and their offsets may belong to other records now.
func (c comparison) logs() Check {
	k := Check{Name: "log", Good: "has everything that was committed"}
	c.pairs(func(name string, was, is *Partition) {
		high, known := was.HighWatermark.Get()
		end := is.EndOf(was.LeaderEpoch)
		switch at, ok := end.Get(); {
		case !known:
			k.add(Open, "%s: the high watermark was not read before", name)
		case !ok:
			k.add(Open, "%s: the leader epochs were not read after", name)
		case at < high:
			k.add(Finding, "%s: CUT %d: epoch %d now ends at %d, the high watermark was %d", name, high-at, was.LeaderEpoch, at, high)
			k.Notes[len(k.Notes)-1].Cut = high - at
		}
	})
	return k
}

// lines calls do for each line of the first evidence that has a commit, and the line of
// the second one, or nil.
func (c comparison) lines(do func(name string, was, is *line.Line)) {
	after := map[string]*line.Line{}
	name := func(l *line.Line) string { return fmt.Sprintf("%s %s/%d", l.Group, l.Topic, l.Partition) }
	for _, g := range c.after.Groups {
		for i := range g.Lines {
			after[name(&g.Lines[i])] = &g.Lines[i]
		}
	}
	for _, g := range c.before.Groups {
		for i := range g.Lines {
			if was := &g.Lines[i]; was.Committed.Present() {
				do(name(was), was, after[name(was)])
			}
		}
	}
}

func (c comparison) commits() Check {
	k := Check{Name: "committed", Good: "no group has lost a commit"}
	if !c.before.Manifest.GroupsListed() {
		k.add(Open, "not all groups were read before")
	}
	for _, g := range c.before.Groups {
		if g.Error != "" {
			k.add(Open, "%s was not read before", g.Group)
		}
	}
	silent := map[string]bool{}
	for _, g := range c.after.Groups {
		if silent[g.Group] = g.Error != ""; g.Error != "" {
			k.add(Open, "%s was not read after", g.Group)
		}
	}
	c.lines(func(name string, was, is *line.Line) {
		if silent[was.Group] {
			return
		}
		if m := &c.after.Manifest; is == nil && (!m.GroupsListed() || !among(m.Groups, was.Group) || !among(m.Topics, was.Topic)) {
			k.add(Open, "%s was left out after", name)
			return
		}
		if is == nil || is.NoCommit {
			k.add(Finding, "%s: the commit %v is LOST", name, was.Committed)
			return
		}
		back, known := was.Committed.Minus(is.Committed)
		beyond, _ := is.BeyondEnd.Get()
		switch {
		case !known:
			k.add(Open, "%s: the commit was not read after", name)
		case beyond > 0:
			k.add(Finding, "%s: %s %d", name, line.BeyondEnd, beyond)
		case back > 0:
			k.add(Finding, "%s: SET BACK %d, from %v to %v", name, back, was.Committed, is.Committed)
		}
	})
	return k
}

func (c comparison) effects() Check {
	k := Check{Name: "effects", Good: "none is undone, and no commit is ahead of them"}
	unknown := map[string]bool{}
	c.lines(func(name string, was, is *line.Line) {
		if is == nil {
			return // the previous check has reported it
		}
		back, known := was.Effect.Minus(is.Effect)
		ahead, _ := is.CommitAhead.Get()
		switch {
		case !known && len(was.Problems)+len(is.Problems) > 0:
			k.add(Open, "%s: a reading failed, so its effects cannot be compared", name)
		case !known && !unknown[was.Group]:
			unknown[was.Group] = true
			k.add(Open, "%s: where its effects stood is not known: name them with --effects", was.Group)
		case known && back > 0:
			k.add(Finding, "%s: SET BACK %d, from %v to %v", name, back, was.Effect, is.Effect)
		case ahead > 0:
			k.add(Finding, "%s: %s %d", name, line.CommitAhead, ahead)
		}
	})
	return k
}
