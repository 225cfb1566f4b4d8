package world

import (
	"sync"
	"time"

	"github.com/tidemark-io/tidemark/internal/sim/machine"
)

// flapLeaders changes the leaders of a topic several times while no broker can fetch from another. Each replica then has
// records of a leader epoch that the others have never seen.
func flapLeaders(w *world, f fault) {
	w.faults.isolatedAt = machine.Now()
	var heals []func()
	for i, n := range w.nodes {
		for _, other := range w.nodes[:i] {
			heals = append(heals, n.host.CutPort(other.host, clientPort))
		}
	}
	var flapping sync.WaitGroup
	for _, p := range f.partition.topic.partitions {
		if p.state == nil {
			continue
		}
		flapping.Go(func() {
			for range 2 + w.Random.IntN(2) {
				w.writeOnce(p)
				electAway(w, fault{partition: p}, nil)
				waitUpTo(2*time.Second, p.hasJudgedLeader) // it first tries to fetch from the last leader
			}
		})
	}
	flapping.Wait()
	for _, heal := range heals {
		heal()
	}
}

// writeOnce sends a few records through a producer of their own, which no earlier request holds up. It soon dies.
// It leaves out the scratch topic, whose name may belong to the next topic by then.
func (w *world) writeOnce(p *partition) {
	if p.Topic == scratchTopic {
		return
	}
	producer := w.clientHost.Start(func() {
		client := w.client()
		for range 1 + w.Random.IntN(4) {
			w.send(client, w.newWrite(p, nil), func(error) {})
		}
	})
	time.Sleep(200 * time.Millisecond)
	producer.Kill()
}
