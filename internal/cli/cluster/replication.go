package cluster

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/text/words"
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

// readReplication reads the fenced brokers. It returns the topics, nil if they could not be read,
// and min.insync.replicas of those that lack replicas.
func (d *description) readReplication(ctx context.Context, from *cluster.Reader) (topics []cluster.Topic, minISR map[string]int, gaps cover.Gaps) {
	d.Fenced, gaps = cover.Seen(from.Fenced(ctx))
	reading, err := from.Partitions(ctx, nil)
	if err != nil {
		return nil, nil, append(gaps, cluster.GapOf("the partitions", err))
	}
	layout, hidden := cover.Seen(reading)
	var weak []string
	for _, t := range layout.Topics {
		if slices.ContainsFunc(t.Partitions, func(p cluster.Partition) bool { return len(p.ISR) < len(p.Replicas) }) {
			weak = append(weak, t.Name)
		}
	}
	settings, unread := cover.Seen(from.TopicSettings(ctx, weak))
	minISR = map[string]int{}
	for topic, all := range settings {
		if i := slices.IndexFunc(all, func(s cluster.Setting) bool { return s.Name == "min.insync.replicas" }); i >= 0 {
			minISR[topic], _ = strconv.Atoi(all[i].Text())
		}
	}
	return append([]cluster.Topic{}, layout.Topics...), minISR, slices.Concat(gaps, hidden, unread)
}

// summarize finds the partitions that lack replicas. One that a move is still copying is not lacking.
func summarize(topics []cluster.Topic, minISR map[string]int, moves []cluster.Move) *partitions {
	adding := map[cluster.TopicPartition][]int32{}
	for _, m := range moves {
		adding[m.Place()] = m.Adding
	}
	var leaderless, belowMin, others []lacking
	total := 0
	// An internal topic has 50 partitions, which would fill the table.
	internal := slices.DeleteFunc(slices.Clone(topics), func(t cluster.Topic) bool { return !t.Internal })
	ofUsers := slices.DeleteFunc(slices.Clone(topics), func(t cluster.Topic) bool { return t.Internal })
	for _, t := range slices.Concat(ofUsers, internal) {
		total += len(t.Partitions)
		for _, p := range t.Partitions {
			row := lacking{Topic: t.Name, Partition: p.ID, Leader: p.Leader, ISR: p.ISR, ELR: p.ELR}
			row.Behind = cluster.Without(p.Replicas, slices.Concat(p.ISR, adding[cluster.TopicPartition{Topic: t.Name, Partition: p.ID}]))
			switch {
			case p.Leader < 0:
				row.State = "no leader"
				leaderless = append(leaderless, row)
			case len(p.ISR) < min(minISR[t.Name], len(p.Replicas)):
				row.State = "below min ISR"
				belowMin = append(belowMin, row)
			case len(row.Behind) > 0:
				row.State = "serves"
				others = append(others, row)
			}
		}
	}
	return &partitions{
		Topics: len(topics), Total: total, Leaderless: len(leaderless), BelowMinISR: len(belowMin),
		Lacking: append([]lacking{}, slices.Concat(leaderless, belowMin, others)...),
	}
}

func showPartitions(a *app.App, p *partitions, unserved int) {
	if p == nil {
		a.Printf("partitions could not be read; give it longer with --timeout\n")
		return
	}
	a.Printf("\n%s with %s, internal ones included: ", words.Of(p.Topics, "topic"), words.Of(p.Total, "partition"))
	if len(p.Lacking) == 0 && unserved > 0 {
		a.Printf("%s without a log or with missing records\n", words.Of(unserved, "replica"))
		return
	}
	if len(p.Lacking) == 0 {
		a.Printf("all replicas in sync\n")
		return
	}
	a.Printf("under-replicated %d, below min ISR %d, without a leader %d\n", len(p.Lacking), p.BelowMinISR, p.Leaderless)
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
	brokers, roles, lags := map[int32]cluster.Broker{}, map[int32][]string{}, map[int32]string{}
	for _, b := range d.Brokers {
		brokers[b.ID], roles[b.ID] = b, []string{"broker"}
	}
	for _, b := range d.Fenced {
		brokers[b.ID], roles[b.ID] = b, []string{"fenced broker"}
	}
	addresses := map[int32]string{}
	for _, c := range d.Controllers {
		if addresses[c.ID] = c.Address(); d.Quorum == nil {
			roles[c.ID] = []string{"controller"}
		}
	}
	if q := d.Quorum; q != nil {
		behind := q.Behind(time.Now().UnixMilli())
		for _, id := range q.Voters {
			role := "controller"
			if id == q.Leader {
				role = "active controller"
			} else if slices.ContainsFunc(behind, func(b cluster.Behind) bool { return b.Voter == id }) {
				role = "controller that does not follow"
			}
			roles[id] = append(roles[id], role)
		}
		for _, id := range q.Observers {
			if d.Controllers != nil && roles[id] == nil { // a controller does not say more of them
				roles[id] = []string{"observer"}
			}
		}
		for _, r := range q.Replicas {
			addresses[r.ID] = cmp.Or(addresses[r.ID], r.Address)
			if r.LogEnd >= 0 {
				lags[r.ID] = fmt.Sprint(max(0, q.HighWatermark-r.LogEnd))
			}
		}
	}
	t := app.NewTable(">NODE", "ADDRESS", "RACK", "ROLES", ">METADATA-LAG")
	for _, id := range slices.Sorted(maps.Keys(roles)) {
		address := cmp.Or(addresses[id], "-")
		if b, ok := brokers[id]; ok {
			address = b.Address()
		}
		t.Row(id, address, cmp.Or(brokers[id].Rack, "-"), strings.Join(roles[id], ", "), cmp.Or(lags[id], "-"))
	}
	a.Print(t)
}
