package suite

import (
	"fmt"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/report"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// clients measures the memory that connected clients cost a new broker. TLS is measured on one
// Tidemark only: it does not depend on the durability, and takes Apache Kafka minutes.
func (r *Run) clients() error {
	r.down()
	for range r.rounds("clients", r.o.Slow) {
		for _, p := range r.brokers {
			if r.over("clients on " + p.Name()) {
				return nil
			}
			if err := r.clientsOnce(p); err != nil {
				r.fail("clients on "+p.Name(), err)
			}
			if p.Name() != peer.Strict {
				continue
			}
			encrypted, err := peer.WithListener(p, rig.SSL)
			if err == nil {
				err = r.clientsOnce(encrypted)
			}
			if err != nil {
				r.fail("clients with TLS on "+p.Name(), err)
			}
		}
	}
	return nil
}

func (r *Run) clientsOnce(p peer.Peer) error {
	defer r.down()
	r.running = append(r.running, p)
	if err := peer.Start(p); err != nil {
		return err
	}
	count, topic, login := 10_000, r.topic(), peer.Login(p)
	if r.o.Quick {
		count = 1000
	} else if login.TLS != nil && r.o.Brief {
		count = 2500
	}
	if err := load.CreateTopics(p.Addr(), load.Topic{Name: topic, Partitions: 2}); err != nil {
		return err
	}
	before, err := peer.RSSMiB(p.PID())
	if err != nil {
		return err
	}
	waiting, err := load.ConnectAndWait(login, topic, count)
	if err != nil {
		return err
	}
	defer waiting.Close()
	time.Sleep(quiet / 2)
	after, err := peer.RSSMiB(p.PID())
	if err != nil {
		return err
	}
	if err := waiting.Wake(); err != nil {
		return err
	}
	what := fmt.Sprint(count, " clients")
	if login.TLS != nil {
		what += " with TLS"
	}
	r.add(report.Series{Row: "clients", Case: what, Metric: "memory", Unit: "KiB a client", System: p.Name(), Less: true},
		(after-before)*1024/float64(count))
	return nil
}
