package staged

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/internal/ops/cluster/coverage"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// Format is the version of the files of a change.
const Format = 1

// AnyLoss as the allowed loss accepts every loss, also one that cannot be counted.
const AnyLoss = math.MaxInt64

// Plan describes a change. It is never modified after it was created.
type Plan struct {
	Format int    `json:"format"`
	Kind   Kind   `json:"kind"`
	Topic  string `json:"topic"`
	// Why is the purpose, and Loss how many records may be lost for it.
	Why  string `json:"why"`
	Loss int64  `json:"allowed_loss"`

	To       int32             `json:"partitions,omitempty"` // of Partitions: the new number
	New      string            `json:"new_topic,omitempty"`  // of DualPublish
	Settings map[string]string `json:"settings,omitempty"`   // of Retention and ISR
	// Assignment has the new replicas of each partition, for Replicas.
	Assignment [][]int32 `json:"assignment,omitempty"`
	// Placement is set for the kinds that move replicas. Plans of 0.2.0 have none, and move all
	// partitions of their topic at once.
	Placement *Placement `json:"placement,omitempty"`
	// Handover is set for the kinds that hand topics over. Topic then has those that the operator named, if any.
	Handover *Handover `json:"handover,omitempty"`

	// Groups are the consumers that must not miss anything. None means all that read the
	// topic.
	Groups []string `json:"groups,omitempty"`
	// CommitsAreEffects means that the groups commit only what is done. Without it, the
	// effects of a group must be known.
	CommitsAreEffects bool `json:"commits_are_effects,omitempty"`

	// Places of the ledgers, as in "tidemark reconcile".
	Sent         []string `json:"sent,omitempty"`
	SentQuery    string   `json:"sent_query,omitempty"`
	Effects      []string `json:"effects,omitempty"`
	EffectsQuery string   `json:"effects_query,omitempty"`
	ID           string   `json:"id"`
	// Outbox is a database whose publisher is held while the senders must be silent.
	Outbox      string `json:"outbox,omitempty"`
	OutboxScope string `json:"outbox_scope,omitempty"`

	// Fence denies Write to the topic's producers from the step Stop until the change is over.
	Fence bool `json:"fence,omitempty"`

	// Before is the directory of an evidence from before the failure, for Unclean.
	Before string `json:"before,omitempty"`

	// QuietMs is how long no record may arrive before the senders count as stopped. WatchMs
	// is how long the stop conditions are watched after the switch.
	QuietMs int64       `json:"quiet_ms"`
	WatchMs int64       `json:"watch_ms"`
	StopIf  []Condition `json:"stop_if,omitempty"`
	// RefreshMs is how long a running sender may take to learn of new partitions. Plans of 0.1.0
	// and 0.2.0 have none.
	RefreshMs int64 `json:"refresh_ms,omitempty"`

	Cluster string `json:"cluster"`
	// TopicID is zero in the plans of earlier releases, and in a cluster whose topics have no ids.
	TopicID types.UUID `json:"topic_id,omitzero"`
	AtMs    int64      `json:"at_ms"`
}

// SetDefaults fills in what a new plan has for its kind, unless people have said otherwise.
func (p *Plan) SetDefaults() {
	rules := p.Kind.Rules()
	p.Why = cmp.Or(p.Why, rules.purpose)
	if rules.defaults != nil {
		rules.defaults(p)
	}
}

// Validate returns an error for the first thing that is missing or wrong. The other methods need a valid plan.
func (p *Plan) Validate() error {
	rules, err := RulesOf(p.Kind)
	switch {
	case err != nil:
		return err
	case strings.TrimSpace(p.Why) == "":
		return errors.New("the purpose is missing: add --why TEXT")
	case p.Loss < 0:
		return errors.New("the allowed loss is missing: say with --loss how many records may be lost, or none")
	case p.QuietMs <= 0 || p.WatchMs < 0:
		return errors.New("--quiet must be more than 0, and --watch at least 0")
	case p.RefreshMs < 0:
		return errors.New("--refresh must not be negative")
	}
	if p.Fence && !rules.MovesKeys {
		return fmt.Errorf("a change of the kind %s has no fence of its own", p.Kind)
	}
	if p.Handover != nil && rules.Direction == 0 {
		return fmt.Errorf("a change of the kind %s hands no topics over", p.Kind)
	}
	if err := p.validatePlacement(rules); err != nil {
		return err
	}
	if rules.validate != nil {
		if err := rules.validate(p); err != nil {
			return err
		}
	}
	return p.validateSettings(rules.settings)
}

func (p *Plan) validateSettings(allowed []string) error {
	if len(allowed) > 0 && len(p.Settings) == 0 {
		return errors.New("the new settings are missing: --set KEY=VALUE")
	}
	for key, value := range p.Settings {
		if !slices.Contains(allowed, key) {
			return fmt.Errorf("%s is no setting of a change of %s; those are %v", key, p.Kind, allowed)
		}
		if n, err := strconv.ParseInt(value, 10, 64); err != nil || strconv.FormatInt(n, 10) != value {
			return fmt.Errorf("%s=%s is not a number", key, value)
		}
	}
	return nil
}

// VetNeeds returns what Vet needs in addition to the evidences of a reading.
func (p *Plan) VetNeeds(r *Reading) Needs {
	needs := p.Kind.Rules().PlanNeeds
	if p.mayHarmOthers(r) {
		needs |= NeedDependents
	}
	return needs
}

// Vet looks at the topic of a new plan. The error tells why the change must not be made, and the gaps what would have
// to be seen to be sure. The notes are about what does not stand in the way.
func (p *Plan) Vet(r *Reading) (notes []string, gaps coverage.Gaps, err error) {
	if vet := p.Kind.Rules().vet; vet != nil {
		notes, gaps, err = vet(p, r)
	}
	if err == nil && r.Now != nil {
		notes = slices.Concat(notes, p.unprotected(r), p.logNotes(r.Now))
	}
	return notes, gaps, err
}

const minISR = "min.insync.replicas"

// Allowed says for people what may be lost.
func (p *Plan) Allowed() string {
	switch p.Loss {
	case 0:
		return "the plan allows no data loss"
	case AnyLoss:
		return "the plan allows unlimited data loss"
	}
	return "the plan allows the loss of " + words.Of(p.Loss, "record")
}

// Name is the name of a step.
type Name string

// Names of steps.
const (
	Check     Name = "check"     // nothing is lost that may not be lost
	Publish   Name = "publish"   // the new topic gets what the old one gets
	Stop      Name = "stop"      // no sender writes
	Drain     Name = "drain"     // everything that was written is done
	Switch    Name = "switch"    // the change itself
	Reconcile Name = "reconcile" // nothing is missing afterwards

	Move       Name = "move"       // the replicas are where they belong
	Internal   Name = "internal"   // those of the internal topics are
	MinISR     Name = "min-isr"    // writes need the new replicas
	Leaders    Name = "leaders"    // the preferred replicas lead
	Cordon     Name = "cordon"     // the node gets no new replicas
	Vote       Name = "vote"       // it is no voter
	Shutdown   Name = "shutdown"   // it has stopped
	Unregister Name = "unregister" // the cluster has forgotten it
)

// Title names a change for people.
func (p *Plan) Title() string {
	if title := p.Kind.Rules().title; title != nil {
		return title(p)
	}
	return fmt.Sprintf("%s change for %s", p.Kind, p.Topic)
}

// SwitchHarm says why the step Switch needs confirmation, or is "" if it does not.
func (p *Plan) SwitchHarm() string {
	if harm := p.Kind.Rules().harm; harm != nil {
		return harm(p)
	}
	return "cannot be undone"
}

// Unchanged ends the result of Undo while there is nothing to undo.
const Unchanged = "nothing has been changed yet"

// Undo says what can be taken back in a state.
func (p *Plan) Undo(s *State) string {
	switch rules := p.Kind.Rules(); {
	case rules.pastSwitch(s):
		return rules.undo(p)
	case p.holdsOutbox(s):
		return "everything: the outbox is paused, and an abort resumes it and lifts any write fence"
	case p.Fence && len(s.Handed.Denials) > 0 && !s.Over():
		return "everything: only the write fence has been set, and an abort lifts it"
	case rules.Direction == ToSource && p.HasWritten(s):
		return "the rollback: until the switch step, clients can stay here. " + p.leftInSource()
	case s.Switched: // a handover changes the mirrors some steps before its switch
		return "the move: until the step switch, producers and consumers can go on where they were"
	}
	return "everything: " + Unchanged
}

// holdsOutbox reports whether the step Stop has paused the outbox, while nothing else has changed.
func (p *Plan) holdsOutbox(s *State) bool {
	steps := Steps(p.Kind)
	stop, now := slices.Index(steps, Stop), slices.Index(steps, s.Step)
	return p.Outbox != "" && stop >= 0 && !s.Over() && !s.Switched && (now > stop || now == stop && s.Begun)
}

// UndoAfterSwitch says what Undo will say after the step Switch, or is "" if no such step is ahead.
func (p *Plan) UndoAfterSwitch(s *State) string {
	rules := p.Kind.Rules()
	if rules.pastSwitch(s) || !slices.Contains(Steps(p.Kind), Switch) {
		return ""
	}
	return rules.undo(p)
}

// pastSwitch reports whether the action may have been taken of which Rules.undo speaks.
func (r *Rules) pastSwitch(s *State) bool {
	if r.Direction != 0 {
		return s.Handed.Final
	}
	return s.Switched || r.sendersSwitch
}

// Advice is what people have to do when a change of a topic is done.
type Advice struct {
	// Now fits behind "done; ". Notes are lines of their own.
	Now   string
	Notes []string
}

// Advice returns that for a change which is done, and lies in the directory dir.
func (p *Plan) Advice(s *State, dir string, now time.Time) Advice {
	if advise := p.Kind.Rules().advise; advise != nil {
		return advise(p, s, dir, now)
	}
	return Advice{}
}
