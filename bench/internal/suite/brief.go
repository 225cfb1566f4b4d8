package suite

import (
	"cmp"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/peer"
)

// A brief run gets published. It has the rows that docs/reference/performance.md quotes, and
// of most only the quoted cases. Apache Kafka is warmed as in a whole run.

// BriefBudget is how long a brief run may take.
const BriefBudget = 45 * time.Minute

// briefRow is a row of the brief run. Its times are about those of two idle cores.
type briefRow struct {
	name    string
	seconds int
	only    string   // as Options.Case, which overrides it
	without []string // systems that no page quotes from it
}

// briefRows has the rows in their order.
var briefRows = []briefRow{
	{name: "production", seconds: 750, only: peer.Java + ", lz4"},
	{name: "lasting", seconds: 700}, // with a warm-up of Apache Kafka
	{name: "same-promise", seconds: 40},
	{name: "memory", seconds: 45, without: []string{peer.Replicated}},
	{name: "start", seconds: 110, without: []string{peer.Replicated}},
	{name: "idle-partitions", seconds: 80, without: []string{peer.Replicated}},
	{name: "clients", seconds: 85, without: []string{peer.Replicated}},
	{name: "consumers", seconds: 20, without: []string{peer.Strict, peer.Kafka}},
	{name: "push", seconds: 40, without: []string{peer.Strict, peer.Kafka}},
	{name: "replicas", seconds: 120, without: []string{peer.Replicated, peer.Kafka}},
}

// briefly returns the plan of a row, or a default for one that -only brings into a brief run.
func briefly(row string) briefRow {
	if i := slices.IndexFunc(briefRows, func(b briefRow) bool { return b.name == row }); i >= 0 {
		return briefRows[i]
	}
	return briefRow{name: row, seconds: 120}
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

// forRow returns the options for one row.
func (o Options) forRow(row string) Options {
	if o.Brief {
		o.Case = cmp.Or(o.Case, briefly(row).only)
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
