package staged

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/balance"
	"github.com/tidemark-io/tidemark/internal/extension/redundancy"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// Grow gives more replicas to every topic of a cluster that has got more nodes.
const Grow Kind = "grow"

func growRules() Rules {
	return Rules{
		Kind:      Grow,
		Summary:   "more replicas for all topics, after nodes have joined",
		Subject:   OfCluster,
		Flags:     moveFlags("to", "min-isr", "sample"),
		PlanNeeds: NeedRates | NeedNodeDefaults,
		steps: []step{
			{name: Check, move: (*Plan).recheck},
			{name: Internal, move: (*Plan).replicateInternal},
			{name: Move, move: afterMoves((*Plan).replicated)},
			{name: MinISR, move: afterMoves((*Plan).raised), needs: NeedMinISR},
			{name: Leaders, move: (*Plan).preferred},
		},
		undo:     says("min.insync.replicas, and the moves in progress; replicas that were added stay"),
		moves:    &moveRules{goal: (*Plan).growthGoal, possible: (*Plan).growthFits, insists: true},
		purpose:  "survive the loss of a node",
		title:    func(p *Plan) string { return "growth to " + words.Of(p.Placement.Replicas, "replica") },
		defaults: (*Plan).growthDefaults,
		validate: (*Plan).validateGrowth,
	}
}

func (p *Plan) growthDefaults() {
	pl := p.Placement
	pl.Replicas = cmp.Or(pl.Replicas, redundancy.Full)
	pl.MinISR = cmp.Or(pl.MinISR, redundancy.MinISR(0, pl.Replicas))
}

func (p *Plan) validateGrowth() error {
	switch pl := p.Placement; {
	case pl.Replicas < 2:
		return errors.New("--to must be at least 2 replicas")
	case pl.MinISR < 1 || pl.MinISR > pl.Replicas:
		return fmt.Errorf("%s must be from 1 to the %d replicas", minISR, pl.Replicas)
	}
	return nil
}

func (p *Plan) growthGoal(*Survey) balance.Goal {
	return balance.Goal{Replicas: p.Placement.Replicas, Leaders: true}
}

func (p *Plan) growthFits(r *Survey) error {
	if up := r.Layout.IDs(); p.Placement.Replicas > len(up) {
		return fmt.Errorf("%s need as many brokers, and only %v are up: let more nodes join first",
			words.Of(p.Placement.Replicas, "replica"), up)
	}
	return nil
}

// replicateInternal has the internal topics created, and then gives them their replicas.
func (p *Plan) replicateInternal(s *State, r *Survey) Order {
	if lacksInternal(r) && !slices.Contains(s.Did, Create) {
		return order(Waits, "the internal topics are being created").by(Create)
	}
	if o, due := p.nextWave(s, r); due {
		return o
	}
	return order(Holds, "the internal topics have %d replicas: %s", p.Placement.Replicas, s.tally())
}

func (p *Plan) replicated(s *State, _ *Survey) Order {
	return order(Holds, "every partition has at least %d replicas: %s", p.Placement.Replicas, s.tally())
}

// InternalTopics are those that a cluster creates when a client first asks for a coordinator.
func InternalTopics() []string {
	return []string{types.ConsumerOffsetsTopic, types.TransactionStateTopic}
}

// lacksInternal reports whether an internal topic should be created now. Later it would get its
// replicas from the files of whichever broker is asked, and those may still be a lone node's.
func lacksInternal(r *Survey) bool {
	return len(r.Layout.Brokers) >= redundancy.Full && // with fewer, it may be unable to create them
		slices.ContainsFunc(InternalTopics(), func(name string) bool { return r.Layout.Topic(name) == nil })
}

// raised raises min.insync.replicas, once no partition would refuse writes for it. A value that
// somebody has given to a topic stays. That of an internal topic was given by a lone node.
func (p *Plan) raised(_ *State, r *Survey) Order {
	want := p.Placement.MinISR
	value := new(strconv.Itoa(want))
	var due []Setting
	var kept []string
	for _, name := range slices.Sorted(maps.Keys(r.OwnMinISR)) {
		switch t := r.Layout.Topic(name); {
		case t == nil || r.OwnMinISR[name] >= want:
		case t.Internal:
			due = append(due, Setting{cluster.OfTopic(name), minISR, value})
		default:
			kept = append(kept, name)
		}
	}
	if r.InheritedMinISR < want {
		due = append(due, Setting{cluster.Resource{Type: kmsg.ConfigResourceTypeBroker}, minISR, value})
	}
	switch {
	case len(due) == 0 && len(kept) > 0:
		const shown = 10
		return order(Holds, "%s is at least %d, except where topics set a lower one themselves: %s (%d in all)",
			minISR, want, strings.Join(kept[:min(len(kept), shown)], ", "), len(kept))
	case len(due) == 0:
		return order(Holds, "%s is at least %d for every topic", minISR, want)
	}
	for _, t := range r.Layout.Topics {
		for _, at := range t.Partitions {
			if len(at.ISR) < want {
				return order(Waits, "%s/%d has only %v in sync, and would refuse writes with %s=%d", t.Name, at.ID, at.ISR, minISR, want)
			}
		}
	}
	o := order(Waits, "%s of %v is being raised to %d", minISR, due[0].Of, want).by(Configure)
	o.Settings = due
	return o
}
