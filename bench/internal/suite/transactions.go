package suite

import (
	"fmt"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/report"
)

type txCase struct {
	name                  string
	producers, partitions int
}

var txCases = []txCase{{"1 producer, 1 partition", 1, 1}, {"16 producers, 4 partitions", 16, 4}}

// transactions measures how many small transactions are committed in a second, and how long
// one takes.
func (r *Run) transactions() error {
	r.up()
	brokers := slices.DeleteFunc(slices.Clone(r.running), isCeiling)
	for _, p := range brokers {
		warm := time.Second
		if p.Name() == peer.Kafka { // its compiler has not seen transactions yet
			warm = 30 * time.Second
		}
		if _, err := r.transact(p, txCases[1], warm); err != nil {
			r.fail("transactions warming of "+p.Name(), err)
		}
	}
	for range r.rounds("transactions", r.o.Pairs) {
		for _, c := range txCases {
			for _, p := range brokers {
				if r.over("transactions on " + p.Name()) {
					return nil
				}
				if err := r.transactionsOnce(p, c); err != nil {
					r.fail(fmt.Sprintf("transactions %s on %s", c.name, p.Name()), err)
				}
			}
		}
	}
	return nil
}

func (r *Run) transactionsOnce(p peer.Peer, c txCase) error {
	defer r.profile(p, fmt.Sprintf("transactions %d", c.producers))()
	done, err := r.transact(p, c, 3*time.Second)
	if err != nil {
		return err
	}
	r.add(report.Series{Row: "transactions", Case: c.name, Metric: "committed", Unit: "txn/s", System: p.Name()}, float64(done.Each.Count())/done.Took.Seconds())
	for _, q := range []string{"p50", "p99"} {
		r.add(report.Series{Row: "transactions", Case: c.name, Metric: q, Unit: "ms", System: p.Name(), Less: true}, done.Each.Quantile(quantiles[q]).Seconds()*1e3)
	}
	return nil
}

func (r *Run) transact(p peer.Peer, c txCase, long time.Duration) (*load.Transacted, error) {
	topic := r.topic()
	if err := load.CreateTopics(p.Addr(), load.Topic{Name: topic, Partitions: c.partitions}); err != nil {
		return nil, err
	}
	defer func() { _ = load.DeleteTopic(p.Addr(), topic) }()
	r.settle()
	return load.Transact(load.TransactOptions{
		Addr: p.Addr(), Topic: topic, Producers: c.producers, Partitions: c.partitions, Records: 10, RecordBytes: 100, For: long,
	})
}
