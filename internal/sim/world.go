package sim

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"slices"
)

const (
	// faultsMs is how long faults happen in one run.
	faultsMs = 120_000
	// patienceMs is how long a healthy cluster may take to form or to recover.
	patienceMs = 180_000
)

// Result says what happened in a run.
type Result struct {
	// Hash covers every event and its time.
	Hash         uint32
	SimulatedMs  int64
	Faults       int
	Acked        int // with acks=all
	Elections    int
	Truncations  int
	Transactions int
	OldCopies    int
	Queues       QueueCounts
	Mirrors      MirrorCounts
}

// Add adds the counts of another run.
func (r *Result) Add(other Result) {
	r.SimulatedMs += other.SimulatedMs
	r.Faults += other.Faults
	r.Acked += other.Acked
	r.Elections += other.Elections
	r.Truncations += other.Truncations
	r.Transactions += other.Transactions
	r.OldCopies += other.OldCopies
	r.Queues.add(other.Queues)
	r.Mirrors.add(other.Mirrors)
}

// String returns the counts.
func (r Result) String() string {
	return fmt.Sprintf("%d simulated seconds, %d faults, %d elections, %d truncations, %d acknowledged records, %d transactions, %d confirmed accepts",
		r.SimulatedMs/1000, r.Faults, r.Elections, r.Truncations, r.Acked, r.Transactions, r.Queues.Confirmed)
}

// Run simulates the cluster that seed stands for. It returns an error for the first broken
// invariant. If trace is not nil, it gets a line for each event.
func Run(seed uint64, trace io.Writer) (Result, error) {
	return simulate(seed, trace, func(w *world) {
		w.injectFaults(faults)
		w.heal()
	})
}

// RunOldCopies is like Run, with an operator who restores old copies of disks. Only a second complete
// replica can show up such a copy, so clusters with min.insync.replicas=1 get none.
func RunOldCopies(seed uint64, trace io.Writer) (Result, error) {
	return simulate(seed, trace, func(w *world) {
		if w.shape.minISR > 1 {
			w.injectFaults(oldCopyFaults, restoreOldCopy, restoreOldCopy)
			w.heal()
		}
	})
}

func simulate(seed uint64, trace io.Writer, scenario func(*world)) (Result, error) {
	return newWorld(seed, trace).simulate(seed, scenario)
}

func (w *world) simulate(seed uint64, scenario func(*world)) (Result, error) {
	s := w.drawShape()
	s.probing = seed%3 == 0
	w.form(s)
	scenario(w)
	w.result.SimulatedMs = w.nowMs
	if w.violation != nil {
		return w.result, fmt.Errorf("seed %d: %w", seed, w.violation)
	}
	return w.result, nil
}

// shape is what differs between clusters, besides their faults.
type shape struct {
	brokers      int
	combined     bool // the first three brokers are the voters
	probing      bool // the controller does not always wait for a session to end
	replicas     int
	minISR       int
	sessionMs    int64
	lagMs        int64
	fetchRecords int64 // at most, in one answer
}

// world is one cluster with its clients.
type world struct {
	clock
	shape  shape
	rng    *rand.Rand
	net    network
	quorum *quorum
	topics []*topic
	queues []*queue
	// mirrors makes mirrors of the first two topics.
	mirrors bool

	nodes, brokers, voters []*node

	trace     io.Writer
	scratch   []byte
	result    Result
	violation error
}

func newWorld(seed uint64, trace io.Writer) *world {
	return &world{rng: rand.New(rand.NewPCG(seed, 0)), trace: trace}
}

func (w *world) drawShape() shape {
	return shape{
		brokers: pick(w, 3, 3, 4, 5), combined: w.chance(2), replicas: pick(w, 2, 3, 3, 3), minISR: pick(w, 1, 2, 2, 2, 3),
		sessionMs: pick[int64](w, 2000, 9000), lagMs: pick[int64](w, 500, 3000, 30_000), fetchRecords: pick[int64](w, 3, 10, 100),
	}
}

// form starts the nodes, creates the topics, and waits until they take records.
func (w *world) form(s shape) {
	const voters = 3
	w.shape = s
	for range s.brokers {
		w.brokers = append(w.brokers, w.addNode())
	}
	for i := range voters {
		if s.combined {
			w.voters = append(w.voters, w.brokers[i])
		} else {
			w.voters = append(w.voters, w.addNode())
		}
	}
	w.quorum = newQuorum(w)
	for _, n := range w.nodes {
		n.start()
	}
	w.await("the brokers to register", func() bool {
		return !slices.ContainsFunc(w.brokers, func(n *node) bool {
			b, ok := w.quorum.image.Cluster.Broker(n.id)
			return !ok || b.Fenced
		})
	})
	for range queueStateTopic {
		w.createTopic()
	}
	w.awaitRecovery()
}

func (w *world) runFor(ms int64) {
	over := false
	w.after(ms, func() { over = true })
	for !over && w.violation == nil {
		w.step()
	}
}

func (w *world) await(what string, done func() bool) {
	deadlineMs := w.nowMs + patienceMs
	for w.violation == nil && !done() {
		if w.nowMs > deadlineMs {
			w.violated("waited in vain for %s", what)
		}
		w.runFor(100)
	}
}

// note adds an event to the hash and to the trace.
func (w *world) note(format string, args ...int64) {
	w.scratch = binary.AppendVarint(append(w.scratch[:0], format...), w.nowMs)
	for _, a := range args {
		w.scratch = binary.AppendVarint(w.scratch, a)
	}
	w.result.Hash = crc32.Update(w.result.Hash, crc32.IEEETable, w.scratch)
	if w.trace != nil {
		values := []any{w.nowMs}
		for _, a := range args {
			values = append(values, a)
		}
		fmt.Fprintf(w.trace, "%7d "+format+"\n", values...)
	}
}

// violated ends the run after the current event.
func (w *world) violated(format string, args ...any) {
	if w.violation == nil {
		w.violation = fmt.Errorf("violation at %d ms: %s", w.nowMs, fmt.Sprintf(format, args...))
	}
}

func (w *world) must(err error) {
	if err != nil {
		w.violated("%v", err)
	}
}

// between returns a number from lo to hi, both included.
func (w *world) between(lo, hi int64) int64 { return lo + w.rng.Int64N(hi-lo+1) }

// chance returns true one time in n.
func (w *world) chance(n int) bool { return w.rng.IntN(n) == 0 }

func pick[T any](w *world, from ...T) T { return from[w.rng.IntN(len(from))] }
