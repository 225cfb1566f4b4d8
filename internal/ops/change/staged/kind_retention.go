package staged

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/tidemark-io/tidemark/internal/client/logbounds"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/ops/dependents"
	"github.com/tidemark-io/tidemark/internal/ops/evidence"
	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// Retention changes how long records are kept.
const Retention Kind = "retention"

func retentionRules() Rules {
	return Rules{
		Kind:    Retention,
		Summary: "retention.ms or retention.bytes",
		Subject: OfTopic,
		Flags:   []string{"set"},
		Switch:  Configure,
		steps: []step{
			{name: Check, judge: (*Plan).expiring, needs: NeedSizes | NeedDeletable},
			{name: Switch, judge: (*Plan).inForce, needs: NeedSizes | NeedDeletable},
			{name: Reconcile, judge: (*Plan).reconciled, needs: NeedLedgers},
		},
		undo:        says("the settings; records that were deleted in the meantime are gone"),
		settings:    []string{"retention.ms", "retention.bytes"},
		ready:       (*Plan).checkAgain,
		harmsGroups: func(p *Plan, r *Reading) bool { return p.Loss != AnyLoss && p.Limits(r).Delete() },
		expected:    []line.Word{line.Expired},
	}
}

// Limits are the new retention of a topic, and what is known about its logs.
type Limits struct {
	// Settings has the new retention.ms or retention.bytes, or both.
	Settings map[string]string
	// Cleanup is the topic's cleanup.policy, "" if it is not known.
	Cleanup string
	// KeptFrom has an offset for each partition from which on the log fits into
	// retention.bytes. It is needed only if that setting changes.
	KeptFrom map[int32]int64
}

// Of returns a new limit, unless it is left alone or lifted.
func (l Limits) Of(key string) (int64, bool) {
	n, err := strconv.ParseInt(l.Settings[key], 10, 64)
	return n, err == nil && n >= 0
}

// Delete reports whether the limits let a broker delete anything.
func (l Limits) Delete() bool {
	_, byAge := l.Of("retention.ms")
	_, bySize := l.Of("retention.bytes")
	return (byAge || bySize) && (l.Cleanup == "" || strings.Contains(l.Cleanup, "delete"))
}

// Risk is what a shorter retention may cost one group.
type Risk struct {
	// Group is empty for the records that wait in a quarantine topic.
	Group string `json:"group"`
	// AtMost bounds the uncommitted records that a broker may delete at once. It deletes whole
	// segments, so it may be fewer.
	AtMost int64 `json:"at_most"`
	// State is true if the topic is a changelog of the group. Then every record counts.
	State bool `json:"state,omitempty"`
}

// String says it for people.
func (r Risk) String() string {
	if r.State {
		return fmt.Sprintf("at most %s from which the streams application %s restores its state may be deleted at once", words.Of(r.AtMost, "record"), r.Group)
	}
	if r.Group == "" {
		return fmt.Sprintf("at most %s in quarantine that nobody has handled may be deleted at once", words.Of(r.AtMost, "record"))
	}
	return fmt.Sprintf("at most %s that %s has not committed may be deleted at once", words.Of(r.AtMost, "record"), r.Group)
}

// AtRisk counts for each group what new limits may delete before the group has committed it.
// The lines are those of the topic. Groups that lose nothing are left out, and the one that
// may lose the most comes first.
func AtRisk(limits Limits, lines cover.Reading[[]*line.Line]) cover.Reading[[]Risk] {
	if !limits.Delete() {
		return cover.Of[[]Risk](nil) // whoever reads the topic
	}
	seen, gaps := cover.Seen(lines)
	lost := map[string]int64{}
	for _, l := range seen {
		n, unknown := limits.atRisk(l)
		if unknown != "" {
			gaps = append(gaps, cover.Gap{Cause: cover.NotRead, What: place(l), Why: unknown + " is not known"})
		}
		lost[l.Group] += n
	}
	var risks []Risk
	for group, n := range lost {
		if n > 0 {
			risks = append(risks, Risk{Group: group, AtMost: n})
		}
	}
	return cover.Of(worstFirst(risks), gaps...)
}

func worstFirst(risks []Risk) []Risk {
	slices.SortFunc(risks, func(a, b Risk) int { return cmp.Or(cmp.Compare(b.AtMost, a.AtMost), cmp.Compare(a.Group, b.Group)) })
	return risks
}

// Waiting is a record in a quarantine topic that was neither redriven nor dropped.
type Waiting struct {
	Partition     int32
	Offset, AgeMs int64
}

// deletes reports whether the limits may let a broker delete a record at once.
func (l Limits) deletes(w Waiting) bool {
	keepMs, byAge := l.Of("retention.ms")
	_, bySize := l.Of("retention.bytes")
	kept, measured := l.KeptFrom[w.Partition]
	return byAge && w.AgeMs >= keepMs || bySize && (!measured || w.Offset < kept)
}

func place(l *line.Line) string { return fmt.Sprintf("%s %s/%d", l.Group, l.Topic, l.Partition) }

// atRisk returns how many uncommitted records of a line the limits let the broker delete at
// most, or else which value is missing.
func (l Limits) atRisk(of *line.Line) (n int64, unknown string) {
	keepMs, byAge := l.Of("retention.ms")
	_, bySize := l.Of("retention.bytes")
	uncommitted, ok := of.Uncommitted.Get()
	start, started := of.LogStart.Get()
	end, ended := of.HighWatermark.Get()
	if !ok || !started || !ended {
		return 0, "the number of records without a commit"
	}
	first, _ := of.Committed.Get()
	first, age := max(first, start), of.CommitAgeMs
	if uncommitted == 0 { // the group may still wait behind an open transaction
		stable, _ := of.LastStable.Or(of.HighWatermark).Get()
		first, age = max(first, stable), of.UnstableMs
	}
	if first >= end {
		return 0, ""
	}
	if byAge {
		ageMs, ok := age.Get()
		switch {
		case !ok && (uncommitted > 0 || of.Verdict.Has(line.Unstable)): // a young transaction has neither
			return 0, "the age of the first record without a commit"
		case ok && ageMs >= keepMs: // the others may be just as old
			return end - first, ""
		// A bound is the newest timestamp of some records in one slice, and a slice stays until its newest is too old.
		// But the broker does not go by a timestamp in the future.
		case of.AgeAtLeast && ageMs < 0:
			return 0, "the age of the first record without a commit"
		}
	}
	if !bySize {
		return 0, ""
	}
	kept, measured := l.KeptFrom[of.Partition]
	if !measured {
		return 0, "the size of the log"
	}
	return max(0, min(kept, end)-first), ""
}

// Limits returns the settings of a plan that make the retention shorter. The others delete
// nothing that would have stayed. After the switch, only the first evidence has the old values.
func (p *Plan) Limits(r *Reading) Limits {
	was, is := r.Before.Topic(p.Topic).Settings, r.Now.Topic(p.Topic).Settings
	l := Limits{Settings: map[string]string{}, Cleanup: is["cleanup.policy"], KeptFrom: r.KeptFrom}
	for key, value := range p.Settings {
		if was[key] == "" || is[key] == "" || evidence.Weakens(key, was[key], value) || evidence.Weakens(key, is[key], value) {
			l.Settings[key] = value
		}
	}
	return l
}

// Risks returns what the new retention may cost the groups of a plan, a quarantine, and the other dependents.
func (p *Plan) Risks(r *Reading) cover.Reading[[]Risk] {
	limits := p.Limits(r)
	unread := p.groupGapsExcept(r.Now, line.DoubtsReader) // all without a commit is counted, whether it was read or not
	risks, gaps := cover.Seen(AtRisk(limits, cover.Of(p.allLines(r.Now), unread...)))
	var quarantine Risk
	for _, w := range r.Quarantined {
		if limits.deletes(w) {
			quarantine.AtMost++
		}
	}
	if quarantine.AtMost > 0 {
		risks = append(risks, quarantine)
	}
	others, unseen := p.dependentsAtRisk(r)
	if len(gaps) == 0 { // otherwise the same groups would be named twice
		gaps = unseen
	}
	return cover.Of(worstFirst(append(risks, others...)), slices.Concat(gaps, r.QuarantineGaps, p.untoldSizes(limits, r))...)
}

// untoldSizes returns a gap if retention.bytes would count bytes in a bucket that nobody has told.
func (p *Plan) untoldSizes(limits Limits, r *Reading) cover.Gaps {
	if _, bySize := limits.Of("retention.bytes"); !bySize || !limits.Delete() {
		return nil
	}
	for _, at := range r.Now.PartitionsOf(p.Topic) {
		if _, known := logbounds.TieredSize(at.Tier); !known && r.Now.IsTiered(at) {
			return cover.Gaps{cluster.UntoldSize(p.Topic)}
		}
	}
	return nil
}

// expiring checks that a shorter retention deletes no more records than allowed before a
// group has committed them.
func (p *Plan) expiring(_ *State, r *Reading) Decision {
	risks, gaps := cover.Seen(p.Risks(r))
	switch {
	case len(risks) > 0 && risks[0].AtMost > p.Loss:
		return is(Halt, "%v, and %s", risks[0], p.Allowed())
	case len(gaps) > 0 && p.Loss == AnyLoss:
		return is(Holds, "%s, and what the groups would lose was not counted: %v", p.Allowed(), gaps)
	case len(gaps) > 0:
		return undecided(gaps)
	case len(risks) > 0:
		return is(Holds, "%v, and %s", risks[0], p.Allowed())
	}
	return is(Holds, "no group would lose a record")
}

// dependentsAtRisk returns what a shorter retention may cost those that no commit protects.
func (p *Plan) dependentsAtRisk(r *Reading) (risks []Risk, gaps cover.Gaps) {
	gaps = slices.DeleteFunc(slices.Clone(p.unseenDependents(r)), func(g cover.Gap) bool {
		return slices.Contains(r.Dependents.UnlistedTopics, g) // other topics lose nothing
	})
	if r.Deletable == 0 {
		return nil, gaps
	}
	for _, app := range r.Dependents.Applications {
		if app.Role == dependents.Changelog {
			risks = append(risks, Risk{Group: app.Group, AtMost: r.Deletable, State: true})
		}
	}
	if len(p.Groups) > 0 || r.Deletable <= p.Loss {
		return risks, gaps
	}
	for _, queue := range r.Dependents.UnplacedQueues {
		gaps = append(gaps, cover.Gap{
			Cause: cover.Unused, What: "whether share group " + queue + " will read " + p.Topic,
			Why: fmt.Sprintf("it has no workers and no start in any topic, as after its topic was created again, and at most %s may be "+
				"deleted at once. Give it a start with \"tidemark queue reset\", or delete it", words.Of(r.Deletable, "record")),
		})
	}
	return risks, gaps
}
