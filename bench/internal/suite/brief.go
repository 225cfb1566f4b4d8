package suite

import (
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/peer"
)

// A brief run gets published. It has the rows that docs/reference/performance.md quotes, and
// of most only the quoted cases. Apache Kafka is warmed as in a whole run.

// BriefBudget is how long a brief run may take.
const BriefBudget = 110 * time.Minute

// briefRow is a row of the brief run. Its times are about those of two idle cores.
type briefRow struct {
	name    string
	rounds  int
	seconds int
	// aloneSeconds is its time without Apache Kafka, if it says enough without it. See withoutKafka.
	aloneSeconds int
	without      []string // systems that no page quotes from it
}

// briefRows has the rows in their order. Those with goals come first.
var briefRows = []briefRow{
	{name: "production", rounds: 3, seconds: 2700},
	{name: "lasting", rounds: 3, seconds: 700}, // with a warm-up of Apache Kafka
	{name: "growing", rounds: 3},               // lasting measures it
	{name: "same-promise", rounds: 3, seconds: 40},
	{name: "tail", rounds: 3, seconds: 400},
	{name: "distance", rounds: 3, seconds: 250}, // with a warm-up
	{name: "produce", rounds: 3, seconds: 320},  // with a warm-up
	{name: "latency", rounds: 3, seconds: 105},
	{name: "fetch", rounds: 3, seconds: 40},
	{name: "many-partitions", rounds: 3, seconds: 120},
	{name: "memory", rounds: 3, seconds: 45},
	{name: "start", rounds: 3, seconds: 110, without: []string{peer.Replicated}},
	{name: "idle-partitions", rounds: 3, seconds: 80},

	{name: "failover", rounds: 1, seconds: 50, aloneSeconds: 10, without: []string{peer.Replicated}}, // six kills
	{name: "silence", rounds: 3, seconds: 45, without: []string{peer.Replicated, peer.Kafka}},
	{name: "clients", rounds: 3, seconds: 85, aloneSeconds: 35, without: []string{peer.Replicated}},
	{name: "consumers", rounds: 3, seconds: 20, without: []string{peer.Strict, peer.Kafka}},
	{name: "push", rounds: 3, seconds: 40, without: []string{peer.Strict, peer.Kafka}},
	{name: "queues", rounds: 3, seconds: 200, aloneSeconds: 75},
	{name: "replicas", rounds: 3, seconds: 250, aloneSeconds: 120},
}

// briefly returns the plan of a row. One that only -only brings into a brief run gets one round.
func briefly(row string) briefRow {
	if i := slices.IndexFunc(briefRows, func(b briefRow) bool { return b.name == row }); i >= 0 {
		return briefRows[i]
	}
	return briefRow{name: row, rounds: 1, seconds: 120}
}

// briefTime returns how long a row of a brief run should take.
func briefTime(row string) time.Duration { return time.Duration(briefly(row).seconds) * time.Second }

// briefTodo returns the rows of a brief run, in their order.
func briefTodo() []row {
	var todo []row
	for _, b := range briefRows {
		if i := slices.IndexFunc(rows, func(r row) bool { return r.name == b.name }); i >= 0 {
			todo = append(todo, rows[i])
		}
	}
	return todo
}

// forRow returns the options with the rounds of one row.
func (o Options) forRow(row string) Options {
	if o.Brief {
		o.Pairs = min(o.Pairs, briefly(row).rounds)
		o.Slow = o.Pairs
	}
	return o
}

// brokersFor returns the brokers that a row measures.
func (r *Run) brokersFor(row string) []peer.Peer {
	return slices.DeleteFunc(slices.Clone(r.brokers), func(p peer.Peer) bool {
		return r.o.Brief && slices.Contains(briefly(row).without, p.Name())
	})
}

// short reports whether rows take their smaller form.
func (r *Run) short() bool { return r.o.Quick || r.o.Brief }

// spares reports whether p is the system that a brief run leaves out of a part of a row.
func (r *Run) spares(p peer.Peer, system string) bool { return r.o.Brief && p.Name() == system }
