package staged

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// InternalTopics are those that a cluster creates when a client first asks for a coordinator.
func InternalTopics() []string {
	return []string{types.ConsumerOffsetsTopic, types.TransactionStateTopic}
}

// defaultInternalReplicas is Kafka's default. With fewer brokers, a cluster may be unable to create them.
const defaultInternalReplicas = 3

// lacksInternal reports whether an internal topic should be created now. Later it would get its
// replicas from the files of whichever broker is asked, and those may still be a lone node's.
func lacksInternal(r *Survey) bool {
	return len(r.Layout.Brokers) >= defaultInternalReplicas &&
		slices.ContainsFunc(InternalTopics(), func(name string) bool { return r.Layout.Topic(name) == nil })
}

// raised raises min.insync.replicas, once no partition would refuse writes for it. A value that
// somebody has given to a topic stays. That of an internal topic was given by a lone node.
func (p *Plan) raised(r *Survey) Order {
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
