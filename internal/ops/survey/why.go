package survey

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/ops/logstate"
	"github.com/tidemark-io/tidemark/internal/ops/messages/mask"
	"github.com/tidemark-io/tidemark/internal/ops/survey/capacity"
	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
	"github.com/tidemark-io/tidemark/internal/text/moment"
)

// Answer tells what holds up one partition of a group.
type Answer struct {
	// Status is that of the whole group, as in "tidemark lag".
	Status Status `json:"status,omitempty"`
	// Coverage is that of the view.
	Coverage Coverage `json:"coverage,omitzero"`
	// Line has no verdict if it could not be read at all.
	Line line.Line `json:"line,omitzero"`
	// Blocking is the record that holds up the partition, nil if there is none.
	Blocking *Blocking `json:"blocking,omitempty"`
	// Suspects tells where a consumer that stands still may hang, if it does not report that.
	Suspects Suspects `json:"suspects,omitempty"`
	// NoAlert is that of the view.
	NoAlert bool `json:"no_alert,omitempty"`
	// Account tells who holds what in a queue, and what it has given up.
	Account []string `json:"account,omitempty"`
	// Store says what is wrong with the tiered storage of the partition, and StoreFix what to do about it.
	Store    string `json:"store,omitempty"`
	StoreFix string `json:"store_fix,omitempty"`
	// Moves tells for every word of the verdict what to do about it.
	Moves []string `json:"moves"`
	// Obstacle says that a group does not run, and why. Such a group may have no line.
	Obstacle string `json:"obstacle,omitempty"`
	// MoreMembers tells whether they would help this partition. It is nil without a line, and for a queue.
	MoreMembers *capacity.Answer `json:"more_members,omitempty"`
	// Advice is the part of Moves that a short answer shows.
	Advice []string `json:"-"`
	// Group sums up the group's Partitions. Both are zero if one partition was asked for.
	Group      Row `json:"-"`
	Partitions int `json:"-"`
	// Verdict judges the partition, or the whole group if the worst partition was asked for.
	Verdict cover.Verdict `json:"-"`
	// Elsewhere is what may be missing besides the gaps of the line.
	Elsewhere cover.Gaps `json:"-"`
}

// Blocking is the record that holds up a partition.
type Blocking struct {
	Offset int64 `json:"offset"`
	// What tells which offset this is; see line.Line.Blocking.
	What string `json:"what"`
	// Certain is true if the record is known to be the cause. Otherwise it is only the first that waits.
	Certain bool `json:"certain"`
	// Key is null if the record has no key or could not be read. In the second case Note
	// contains the reason.
	Key         *string `json:"key"`
	TimestampMs *int64  `json:"timestamp_ms"`
	AgeMs       *int64  `json:"age_ms"` // also null for a record without a timestamp
	Note        string  `json:"note,omitempty"`

	// Record is nil if it was not read. Its key and value are not masked.
	Record *kgo.Record `json:"-"`
}

// Role is What in the words of the manual.
func (b *Blocking) Role() string {
	if b.What == "effect" {
		return "not done"
	}
	return b.What
}

// MaskKeys hides the keys that an answer names. Only a record tells which rules apply to it, so hot keys,
// which come without theirs, are hidden by a rule for any topic.
func (a *Answer) MaskKeys(rules mask.Rules) {
	if a.MoreMembers != nil && rules.AboutKeys() {
		a.MoreMembers.HideKeys(mask.Hidden)
	}
	if b := a.Blocking; b != nil && b.Key != nil && b.Record != nil {
		if _, hidden := rules.Of(b.Record).Key(b.Record.Key); hidden {
			b.Key = new(mask.Hidden)
		}
	}
}

// NoLineError means that a group has nothing to do with a partition.
type NoLineError struct {
	Group     string
	Topic     string
	Partition int32
	Have      []string // some partitions that the group has, as TOPIC/PARTITION
	// IsRefused is set if the coordinator has no memory for a member of the group.
	IsRefused bool
	// Obstacle is the sentence about a group that does not run, or "".
	Obstacle string
}

// Error implements error.
func (e *NoLineError) Error() string {
	if e.IsRefused {
		return fmt.Sprintf("group %s has no offsets, and %s", e.Group, line.NoMemory)
	}
	if e.Obstacle != "" {
		return e.Obstacle
	}
	if len(e.Have) == 0 {
		return fmt.Sprintf("group %s has no offsets and no members", e.Group)
	}
	return fmt.Sprintf("group %s does not consume %s/%d; it consumes %s", e.Group, e.Topic, e.Partition, strings.Join(e.Have, ", "))
}

// Why reads a group and explains one of its partitions, or with an empty topic the worst. If the
// group has no such line, the error is a *NoLineError, unless that line may be among the gaps.
// Then the answer has only those. If waiting is not nil, Why reads as Settle does.
func (s *Surveyor) Why(ctx context.Context, group, topic string, partition int32, o line.Options, waiting func(time.Duration)) (Answer, error) {
	scope := Scope{Groups: []string{group}, AllEffects: true}
	o.Explains = true
	views, _ := cover.Seen(s.Settle(ctx, scope, o, waiting))
	v := views[0]
	i, err := v.find(topic, partition)
	if topic != "" && v.Err == nil { // what else may be hidden does not matter
		v.Gaps = nil
		if err != nil {
			v.Lines, v.Gaps = nil, s.from.HiddenTopics(ctx, []string{topic})
		}
	}
	obstacle := ""
	switch {
	case v.FailsToStart:
		obstacle = fmt.Sprintf("the group %s does not run: %s. Check its log for a failure on the first records", group, v.Obstacle)
	case v.Obstacle != "":
		obstacle = fmt.Sprintf("the streams group %s does not run: %s", group, v.Obstacle)
	}
	if err != nil && len(v.Gaps) == 0 && (obstacle == "" || topic != "" || v.FailsToStart) {
		var none *NoLineError
		if errors.As(err, &none) && len(none.Have) == 0 {
			none.IsRefused = s.isRefused(ctx, group)
			none.Obstacle = obstacle
		}
		return Answer{}, err
	}
	if err != nil {
		return Answer{Status: v.Status, Verdict: v.Verdict(), Moves: []string{}, Obstacle: obstacle}, nil
	}
	l, whole := v.Lines[i], v
	if topic != "" {
		v.Lines = v.Lines[i : i+1]
	}
	onlyCommits := l.State == "" && len(l.Gaps) == 0 // with a gap, the coordinator may be silent
	if l.Stopped() || onlyCommits {
		l.Refused = s.isRefused(ctx, group)
	}
	answer := Answer{Status: v.Status, Coverage: v.Coverage, Line: l, Moves: l.Moves(), Verdict: v.Verdict(), Elsewhere: v.Gaps, Obstacle: obstacle}
	answer.NoAlert, answer.Advice = v.NoAlert, l.Advice()
	if topic == "" {
		answer.Group, answer.Partitions = v.Row, len(v.Lines)
	}
	if l.Queue == nil && obstacle == "" {
		answer.Suspects = suspectsOf(&whole.Lines[i], whole.Lines)
	}
	trouble := logstate.TierTroubleOf(l.Tier)
	answer.Store = trouble.Text
	answer.StoreFix = trouble.Fix
	if obstacle != "" {
		answer.Moves = movesOfObstacle(&l, obstacle)
		answer.Advice = slices.Clone(answer.Moves)
	}
	if at, what := l.Blocking(); at.Present() {
		offset, _ := at.Get()
		answer.Blocking = &Blocking{Offset: offset, What: what, Certain: l.KnowsBlocking()}
		s.readBlocking(ctx, answer.Blocking, &l, v.AtMs)
	}
	if l.Queue == nil { // the advice for a queue says when more workers help
		answer.MoreMembers = s.moreMembers(ctx, &whole, &whole.Lines[i])
	} else if first := int64(-1); l.Queue.Begun() {
		if answer.Blocking != nil {
			first = answer.Blocking.Offset
		}
		answer.Account = l.Queue.Account(first, v.AtMs)
	}
	return answer, nil
}

// isRefused reports whether the coordinator says that it has no memory for another member of a group.
func (s *Surveyor) isRefused(ctx context.Context, group string) bool {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	history, err := s.from.Rebalances(ctx, group)
	return err == nil && history != nil && history.NoMemory
}

// movesOfObstacle replaces the advice for a consumer that is slow or hangs. That about lost records stays.
func movesOfObstacle(l *line.Line, obstacle string) []string {
	moves := []string{obstacle}
	if slices.ContainsFunc([]line.Word{line.BeyondEnd, line.Replaced, line.CommitAhead, line.Expired, line.Skipped, line.Unfinished}, l.Verdict.Has) {
		moves = append(moves, l.Moves()...)
	}
	return moves
}

// maxNamed bounds the partitions that a NoLineError names.
const maxNamed = 8

// find returns the index of the line of a partition. For an empty topic it sorts the lines and
// returns the worst.
func (v *View) find(topic string, partition int32) (int, error) {
	if topic == "" && len(v.Lines) > 0 {
		line.Sort(v.Lines)
		return 0, nil
	}
	none := &NoLineError{Group: v.Group, Topic: topic, Partition: partition}
	for i := range v.Lines {
		l := &v.Lines[i]
		if l.Topic == topic && l.Partition == partition {
			return i, nil
		}
		if len(none.Have) < maxNamed {
			none.Have = append(none.Have, fmt.Sprintf("%s/%d", l.Topic, l.Partition))
		}
	}
	return 0, none
}

// readBlocking reads the key and the timestamp of the record.
func (s *Surveyor) readBlocking(ctx context.Context, b *Blocking, l *line.Line, nowMs int64) {
	end, _ := l.HighWatermark.Or(boundary.At(b.Offset + 1)).Get()
	r, err := Record(ctx, s.from, l.Topic, l.Partition, b.Offset, end)
	if err != nil {
		b.Note = "the record was not read: " + strings.ReplaceAll(err.Error(), "\n", "; ")
		if errors.Is(err, ErrNoRecord) {
			b.Note = "there is no record at this offset or after it"
		}
		return
	}
	ms := r.Timestamp.UnixMilli()
	b.TimestampMs = &ms
	if age, dated := moment.Age(nowMs, ms); dated {
		b.AgeMs = &age
	}
	if r.Offset != b.Offset {
		b.Note = fmt.Sprintf("the log has no record at %d; the next one is at %d", b.Offset, r.Offset)
		b.Offset = r.Offset
	}
	if b.Record = r; r.Key != nil {
		b.Key = new(quoted(r.Key))
	}
}

// quoted returns the beginning of a key, for people.
func quoted(key []byte) string { return strconv.QuoteToGraphic(string(key[:min(len(key), 200)])) }
