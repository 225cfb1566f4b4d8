package cluster

import (
	"fmt"
	"slices"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// shownReasons bounds the lines about partitions without a leader.
const shownReasons = 10

// waitReason is why partitions have no leader, as far as a client can see.
type waitReason struct {
	// text leads up to accepting a loss, unless that cannot help.
	text     string
	electing bool
}

// showLeaderless says why partitions have no leader, and what to do.
func showLeaderless(a *app.App, d *description) {
	if d.Partitions == nil {
		return
	}
	var reasons []waitReason
	waiting := map[waitReason][]lacking{}
	for _, l := range d.Partitions.Lacking {
		if l.Leader >= 0 {
			continue
		}
		why := whyNoLeader(l, d.Brokers)
		if waiting[why] == nil {
			reasons = append(reasons, why)
		}
		waiting[why] = append(waiting[why], l)
	}
	for _, why := range reasons[:min(len(reasons), shownReasons)] {
		first, more := waiting[why][0], ""
		if n := len(waiting[why]) - 1; n > 0 {
			more = " and " + words.Count(n) + " more"
		}
		a.Printf("no leader for %s/%d%s: %s", first.Topic, first.Partition, more, why.text)
		if why.electing {
			a.Printf(", \"tidemark cluster accept-loss --topic %s\" shows what is lost, and asks", words.Shell(first.Topic))
		}
		a.Printf("\n")
	}
	if more := len(reasons) - shownReasons; more > 0 {
		a.Printf("and %s for other partitions\n", words.Of(more, "more reason"))
	}
}

func whyNoLeader(l lacking, up []cluster.Broker) waitReason {
	replicas := slices.Sorted(slices.Values(slices.Concat(l.ISR, l.Behind)))
	down := slices.DeleteFunc(slices.Clone(replicas), func(id int32) bool {
		return slices.ContainsFunc(up, func(b cluster.Broker) bool { return b.ID == id })
	})
	complete := slices.DeleteFunc(slices.Clone(down), func(id int32) bool {
		return !slices.Contains(l.ISR, id) && !slices.Contains(l.ELR, id)
	})
	switch {
	case len(down) == len(replicas):
		return waitReason{text: "all replicas are down; start " + brokersInWords(down)}
	case len(replicas) == 1:
		return waitReason{text: "the only replica is offline; see the log of " + brokersInWords(replicas)}
	case len(complete) > 0:
		return waitReason{"start " + brokersInWords(complete) + ", where all committed records are. If that cannot be done", true}
	case len(down) > 0:
		return waitReason{"no replica that is up is known to have all records; start " + brokersInWords(down) + ". If that cannot be done or does not help", true}
	}
	return waitReason{"all brokers are up, but no usable replica is known to have all records; their logs say why. If no disk can be repaired", true}
}

func brokersInWords(ids []int32) string {
	if len(ids) == 1 {
		return fmt.Sprint("broker ", ids[0])
	}
	return "the brokers " + app.Ints(ids)
}
