package staged

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// Kind is a kind of change.
type Kind string

// Kinds of changes.
const (
	// Partitions adds partitions to a topic and keeps the order of every key.
	Partitions Kind = "partitions"
	// DualPublish moves senders and consumers to a new topic.
	DualPublish Kind = "dual-publish"
	// Retention changes how long records are kept.
	Retention Kind = "retention"
	// ISR changes how many replicas must be in sync for a write.
	ISR Kind = "isr"
	// Replicas changes how many replicas the partitions have, and on which brokers.
	Replicas Kind = "replicas"
	// Unclean makes a replica the leader that may lack committed records.
	Unclean Kind = "unclean-election"
	// Balance spreads replicas and leaders over the brokers.
	Balance Kind = "balance"
	// RemoveNode empties a node, and takes it out of the cluster.
	RemoveNode Kind = "remove-node"
	// Grow gives more replicas to every topic of a cluster that has got more nodes.
	Grow Kind = "grow"
)

// Kinds lists all kinds.
func Kinds() []Kind {
	return []Kind{Partitions, DualPublish, Retention, ISR, Replicas, Unclean, Balance, RemoveNode, Grow}
}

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

// Validate returns an error for the first thing that is missing or wrong.
func (p *Plan) Validate() error {
	switch {
	case !slices.Contains(Kinds(), p.Kind):
		return fmt.Errorf("there is no change %q; it can be partitions, dual-publish, retention, isr, replicas, unclean-election, balance, remove-node or grow", p.Kind)
	case strings.TrimSpace(p.Why) == "":
		return errors.New("the purpose is missing: say it with --why")
	case p.Loss < 0:
		return errors.New("the allowed loss is missing: say with --loss how many records may be lost, or none")
	case p.QuietMs <= 0 || p.WatchMs < 0:
		return errors.New("--quiet must be more than 0, and --watch at least 0")
	case p.RefreshMs < 0:
		return errors.New("--refresh must not be negative")
	case p.Kind == Partitions && p.To <= 1:
		return errors.New("the new number of partitions is missing: --to")
	case p.Kind == DualPublish && (p.New == "" || p.New == p.Topic):
		return errors.New("the new topic is missing: --new")
	case (p.Kind == Retention || p.Kind == ISR) && len(p.Settings) == 0:
		return errors.New("the new settings are missing: --set KEY=VALUE")
	}
	allowed := map[Kind][]string{Retention: {"retention.ms", "retention.bytes"}, ISR: {minISR}}
	for key, value := range p.Settings {
		if !slices.Contains(allowed[p.Kind], key) {
			return fmt.Errorf("%s is no setting of a change of %s; those are %v", key, p.Kind, allowed[p.Kind])
		}
		if n, err := strconv.ParseInt(value, 10, 64); err != nil || strconv.FormatInt(n, 10) != value {
			return fmt.Errorf("%s=%s is not a number", key, value)
		}
	}
	return p.validatePlacement()
}

const minISR = "min.insync.replicas"

// Allowed says for people what may be lost.
func (p *Plan) Allowed() string {
	switch p.Loss {
	case 0:
		return "no record may be lost"
	case AnyLoss:
		return "any number of records may be lost"
	}
	return words.Of(p.Loss, "record") + " may be lost"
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

// Steps returns the steps of a kind of change, in their order.
func Steps(k Kind) []Name {
	switch k {
	case Partitions:
		return []Name{Stop, Drain, Switch, Reconcile}
	case DualPublish:
		return []Name{Publish, Stop, Drain, Reconcile}
	case Balance:
		return []Name{Check, Move, Leaders}
	case RemoveNode:
		return []Name{Check, Cordon, Move, Vote, Shutdown, Unregister}
	case Grow:
		return []Name{Check, Internal, Move, MinISR, Leaders}
	}
	return []Name{Check, Switch, Reconcile}
}

// Undo says what can be taken back, before and after the switch.
func (p *Plan) Undo(switched bool) string {
	switch {
	case !switched && p.Kind != DualPublish: // there the senders switch, not the tool
		return "everything: nothing has been changed yet"
	case p.Kind == Partitions:
		return "nothing: partitions cannot be removed, and new records of a key may already be in a new one"
	case p.Kind == DualPublish:
		return "the senders can go back to " + p.Topic + ", but consumers there miss what \"tidemark reconcile " + p.Topic + " --pair " + p.New + "\" lists as ONLY NEW"
	case p.Kind == Retention:
		return "the settings; records that were deleted in the meantime are gone"
	case p.Kind == RemoveNode:
		return "the cordon, and the moves that are still under way; replicas that have left and a vote that was removed do not return"
	case p.Kind == Grow:
		return "min.insync.replicas, and the moves that are still under way; replicas that were added stay"
	case p.Kind == Replicas, p.Kind == Balance:
		return "the moves that are still under way; a partition that has moved goes back only with another change"
	case p.Kind == ISR:
		return "everything: the settings can be set back"
	}
	return "nothing: the records that the new leader lacked are gone, and their offsets may belong to others"
}
