package cluster

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/evidence"
	"github.com/tidemark-io/tidemark/internal/ops/words"
)

// shownPartitions bounds the table. JSON has all partitions.
const shownPartitions = 20

type partitions struct {
	Topics      int `json:"topics"`
	Total       int `json:"total"`
	Leaderless  int `json:"without_leader"`
	BelowMinISR int `json:"below_min_isr"`
	// Lacking are those without a leader or with a replica that is not in sync, the worst first.
	Lacking []lacking `json:"lacking_replicas"`
}

type lacking struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Leader    int32   `json:"leader"`
	ISR       []int32 `json:"isr"`
	Behind    []int32 `json:"behind"`
	ELR       []int32 `json:"elr"`
	State     string  `json:"state"`
}

// readReplication reads the fenced brokers and the partitions. It leaves half of the time to the
// requests that follow.
func (d *description) readReplication(ctx context.Context, adm *app.Admin) {
	if end, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(end)/2)
		defer cancel()
	}
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeFencedBrokers = true
	if resp, err := req.RequestWith(ctx, adm.Raw); err == nil {
		for _, b := range resp.Brokers {
			if b.IsFenced {
				d.Fenced = append(d.Fenced, broker{ID: b.NodeID, Host: b.Host, Port: b.Port, Rack: *cmp.Or(b.Rack, new(string))})
			}
		}
	}
	if all, err := evidence.ReadPartitions(ctx, adm.Raw); err == nil {
		d.Partitions = summarize(all)
	}
}

func summarize(all []evidence.Partition) *partitions {
	var leaderless, belowMin, others []lacking
	topics := map[string]bool{}
	for i := range all {
		p := &all[i]
		topics[p.Topic] = true
		row := lacking{Topic: p.Topic, Partition: p.Partition, Leader: p.Leader, ISR: p.ISR, ELR: p.ELR}
		row.Behind = slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return slices.Contains(p.ISR, id) })
		switch {
		case p.Leader < 0:
			row.State = "no leader"
			leaderless = append(leaderless, row)
		case p.BelowMinISR():
			row.State = "below min ISR"
			belowMin = append(belowMin, row)
		case len(row.Behind) > 0:
			row.State = "serves"
			others = append(others, row)
		}
	}
	return &partitions{
		Topics: len(topics), Total: len(all), Leaderless: len(leaderless), BelowMinISR: len(belowMin),
		Lacking: append([]lacking{}, slices.Concat(leaderless, belowMin, others)...),
	}
}

func showPartitions(a *app.App, p *partitions) {
	if p == nil {
		a.Printf("partitions could not be read; give it longer with --timeout\n")
		return
	}
	a.Printf("\n%s with %s, internal ones included: ", words.Of(p.Topics, "topic"), words.Of(p.Total, "partition"))
	if len(p.Lacking) == 0 {
		a.Printf("all replicas in sync\n")
		return
	}
	a.Printf("lacking replicas %d, below min ISR %d, without a leader %d\n", len(p.Lacking), p.BelowMinISR, p.Leaderless)
	t := app.NewTable("PARTITION", ">LEADER", "ISR", "BEHIND", "ELR", "STATE")
	for _, l := range p.Lacking[:min(len(p.Lacking), shownPartitions)] {
		leader := "-"
		if l.Leader >= 0 {
			leader = fmt.Sprint(l.Leader)
		}
		t.Row(fmt.Sprintf("%s/%d", l.Topic, l.Partition), leader, app.Ints(l.ISR), app.Ints(l.Behind), app.Ints(l.ELR), l.State)
	}
	a.Print(t)
	if more := len(p.Lacking) - shownPartitions; more > 0 {
		a.Printf("and %d more; --format json has all\n", more)
	}
}

// showNodes prints brokers and voters in one table, because a node may be both.
func showNodes(a *app.App, d description) {
	brokers, roles, lags := map[int32]broker{}, map[int32][]string{}, map[int32]string{}
	for _, b := range d.Brokers {
		brokers[b.ID], roles[b.ID] = b, []string{"broker"}
	}
	for _, b := range d.Fenced {
		brokers[b.ID], roles[b.ID] = b, []string{"fenced broker"}
	}
	if q := d.Quorum; q != nil {
		for _, id := range q.Voters {
			role := "controller"
			if id == q.Leader {
				role = "active controller"
			}
			roles[id] = append(roles[id], role)
		}
		for _, r := range q.Replicas {
			if r.LogEnd >= 0 {
				lags[r.ID] = fmt.Sprint(max(0, q.HighWatermark-r.LogEnd))
			}
		}
	}
	t := app.NewTable(">NODE", "ADDRESS", "RACK", "ROLES", ">METADATA-LAG")
	for _, id := range slices.Sorted(maps.Keys(roles)) {
		address := "-"
		if b, ok := brokers[id]; ok {
			address = net.JoinHostPort(b.Host, fmt.Sprint(b.Port))
		}
		t.Row(id, address, cmp.Or(brokers[id].Rack, "-"), strings.Join(roles[id], ", "), cmp.Or(lags[id], "-"))
	}
	a.Print(t)
}
