package world

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/sim/machine"
	"github.com/tidemark-io/tidemark/internal/sim/promise"
)

// In this scene only the bucket is in trouble, so that no other fault can excuse a delay or a smaller ISR.

const (
	bucketOutageScene = "bucket-outage"
	// bucketOutagePercent leaves the scene to half of the runs whose theme is another.
	bucketOutagePercent = 150
	// bypassesWithin is how long a record may wait for its acknowledgement.
	bypassesWithin = 3 * time.Second
	// bucketOutageLasts is longer than that, and than the lag limit of most runs.
	bucketOutageLasts = 6 * time.Second
	// maxPackWitnesses limits the cost of the checks.
	maxPackWitnesses = 3
)

// packWitness is the producer of one partition. It has a connection of its own, so that no other record can hold it up.
type packWitness struct {
	*world
	partition *partition
	client    *kgo.Client
}

// checkBucketPath is called before the first round of faults, and after the last. Leaders are more patient with a
// follower that has stalled before, so the scene is a harder test before the faults. After them, it meets more states.
func (w *world) checkBucketPath(isFirst bool) {
	if !w.hasBucketPath() {
		return
	}
	hasOutage := w.has(bucketOutageScene, bucketOutagePercent) && choose(w, "outage-first", true, false) == isFirst
	if isFirst && !hasOutage {
		return
	}
	witnesses := w.packWitnesses()
	for _, wi := range witnesses {
		defer wi.client.Close()
	}
	if hasOutage && len(witnesses) > 0 {
		time.Sleep(settlesWithin)
		w.awaitRecovery()
		w.awaitPacks(witnesses)
		w.playBucketOutage(witnesses)
	}
	if !isFirst {
		w.awaitPacks(witnesses)
	}
}

func (w *world) packWitnesses() (witnesses []*packWitness) {
	for _, i := range w.Random.Perm(len(w.partitions)) {
		p := w.partitions[i]
		if slices.Contains(w.topics, p.topic) && len(w.packReadersOf(p)) > 0 && len(witnesses) < maxPackWitnesses {
			witnesses = append(witnesses, &packWitness{w, p, w.client()})
		}
	}
	return witnesses
}

// awaitPacks returns when each follower that should has appended from a new pack.
func (w *world) awaitPacks(witnesses []*packWitness) {
	since, minBytes := machine.Now(), w.packs.minBytes
	w.packs.minBytes = 1 // a witness sends one record at a time
	var waiting sync.WaitGroup
	for _, wi := range witnesses {
		waiting.Go(func() {
			w.await(promise.ReturnsToBucket, func(context.Context) error { return wi.travelsInPack(since) })
			w.count("partitions that return to the bucket")
		})
	}
	waiting.Wait()
	w.packs.minBytes = minBytes
}

func (wi *packWitness) travelsInPack(since time.Duration) error {
	if err := wi.write(roundTripWithin); err != nil && !wi.partition.mayHaveLost {
		return err
	}
	for _, reader := range wi.packReadersOf(wi.partition) {
		if wi.packs.appendedAt[reader] < since {
			time.Sleep(time.Second)
			return fmt.Errorf("%v reads no pack: %s", reader.host.IP, wi.partition.describe())
		}
	}
	return nil
}

// write returns nil if a new record is acknowledged in time.
func (wi *packWitness) write(within time.Duration) error {
	wr := wi.newWrite(wi.partition, nil)
	wr.key, wr.isTombstone = fmt.Sprint("witness", wr.id), false
	answer := make(chan error, 1)
	wi.send(wi.client, wr, func(err error) { answer <- err })
	select {
	case err := <-answer:
		return err
	case <-time.After(within):
		return fmt.Errorf("%v is not acknowledged within %v", wr, within)
	}
}

func (w *world) playBucketOutage(witnesses []*packWitness) {
	var names []string
	for _, kind := range bucketFaults {
		names = append(names, kind.name)
	}
	kind := bucketFaults[slices.Index(names, choose(w, "outage", names...))]
	p := witnesses[0].partition
	w.count("outages of only the bucket")
	w.strike(fault{kind: &kind, node: w.node(pick(w, p.state.ISR...)), partition: p, lasts: bucketOutageLasts, cause: "chance"}, 0)

	var writing sync.WaitGroup
	for _, wi := range witnesses {
		writing.Go(func() {
			for ; w.faults.running > 0; time.Sleep(w.UpTo(500 * time.Millisecond)) {
				if err := wi.write(bypassesWithin); err != nil {
					w.fail(promise.BucketSparesWrites, "with %s: %v: %s", kind.name, err, wi.partition.describe())
				}
			}
		})
	}
	w.requireSameISRs(kind.name)
	writing.Wait()
}

// requireSameISRs returns a second after the faults have ended.
func (w *world) requireSameISRs(trouble string) {
	partitions := slices.DeleteFunc(slices.Clone(w.partitions), func(p *partition) bool { return p.mayHaveLost })
	sizes := make([]int, len(partitions))
	for i, p := range partitions {
		sizes[i] = len(p.state.ISR)
	}
	for lastAt := machine.Now(); machine.Now() < lastAt+time.Second; time.Sleep(lookEvery) {
		if w.faults.running > 0 {
			lastAt = machine.Now()
		}
		for i, p := range partitions {
			if len(p.state.ISR) < sizes[i] {
				w.fail(promise.BucketSparesISR, "with %s, %s", trouble, p.describe())
			}
		}
	}
}
