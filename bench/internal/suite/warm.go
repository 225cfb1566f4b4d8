package suite

import (
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
)

const (
	// measureTime is how long a saturating load runs in a round, and warmTime in a turn of
	// warming Apache Kafka.
	measureTime = 1200 * time.Millisecond
	warmTime    = 3 * time.Second
	// jvmWarmTime is how long Apache Kafka gets its first load at least. Its rate doubles in that time.
	jvmWarmTime = time.Minute
)

// warmTurn returns how long a system gets a load in one turn of warming.
func warmTurn(p peer.Peer) time.Duration {
	if p.Name() == peer.Kafka {
		return warmTime
	}
	return time.Second
}

// warm writes until a system that has just started gets no faster. Apache Kafka also gets readers.
// That gives its just-in-time compiler time to compile the code that all rows use.
func (r *Run) warm(c peer.Cluster) error {
	if isCeiling(c[0]) {
		return nil
	}
	batch, err := load.Build(load.Shape{RecordBytes: 100, BatchBytes: 16 << 10}, 1)
	if err != nil {
		return err
	}
	if err := r.warmProduce(c, goalCases[0], batch, jvmWarmTime); err != nil || c.Name() != peer.Kafka {
		return err
	}
	f, err := r.fillOn(c, 0)
	if err != nil {
		return err
	}
	if _, err := f.drain(1<<20, warmTime); err != nil {
		return err
	}
	defer awaitRemoval(c, fetchPartitions, f.topic)
	return load.DeleteTopic(c[0].Addr(), f.topic)
}

// warmProduce gives a system the load of a case until it gets no faster. The turns share their
// topics until those are large, because creating 1,000 partitions takes longer than a turn.
func (r *Run) warmProduce(s peer.Cluster, c produceCase, batch load.Batch, jvmTime time.Duration) error {
	t, err := r.newTarget(s, c)
	defer func() { t.remove() }()
	if err != nil {
		return err
	}
	var written int64
	return r.untilWarm(s[0], jvmTime, func() (float64, error) {
		if written*int64(len(s)) > maxWritten {
			t.remove()
			written = 0
			if t, err = r.newTarget(s, c); err != nil {
				return 0, err
			}
		}
		w, err := t.saturate(batch, warmTurn(s[0]))
		written += w.bytes
		return w.megabytesPerSecond(), err
	})
}

// warmed measures a load. Before the first round, the system gets that load until it is no faster:
// each load takes other paths through a JVM's code.
func (r *Run) warmed(p peer.Peer, round int, do func(long time.Duration) (work, error)) (work, error) {
	if round == 0 {
		err := r.untilWarm(p, 0, func() (float64, error) {
			w, err := do(warmTurn(p))
			return w.megabytesPerSecond(), err
		})
		if err != nil {
			return work{}, err
		}
	}
	return do(r.length(measureTime))
}

// untilWarm repeats a load on Apache Kafka until its rate has not risen twice in a row. Its rate
// may stand still while the compiler works, so in a whole run it gets the load for at least jvmTime.
// The other systems have no compiler, and get the load once to fill their pools.
func (r *Run) untilWarm(p peer.Peer, jvmTime time.Duration, try func() (rate float64, err error)) error {
	tries := 16
	switch {
	case p.Name() != peer.Kafka:
		tries, jvmTime = 1, 0
	case r.o.Quick:
		tries, jvmTime = 3, 0
	}
	begin := time.Now()
	for best, idle := 0.0, 0; tries > 0 && idle < 2 || time.Since(begin) < jvmTime; tries-- {
		rate, err := try()
		if err != nil {
			return err
		}
		r.stillWorking()
		if idle++; rate > 1.05*best {
			best, idle = rate, 0
		}
	}
	return nil
}
