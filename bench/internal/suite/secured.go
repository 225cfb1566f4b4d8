package suite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/report"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// contender is a broker with a filled topic, and its column.
type contender struct {
	fetched
	system string
}

// acls compares a node that has SCRAM and 100,000 ACLs with an open one. Small batches and
// fetches make the most requests, and so the most decisions. The difference is smaller than the
// noise of one measure, so there are three times as many rounds.
func (r *Run) acls() error {
	r.down()
	defer r.down()
	i := slices.IndexFunc(r.brokers, func(p peer.Peer) bool { return p.Name() == peer.Replicated })
	if i < 0 {
		return errors.New("it needs " + peer.Replicated)
	}
	secured, err := r.startSecured(r.brokers[i], rig.SASLPlaintext, 100_000)
	if err != nil {
		return err
	}
	r.running = append(r.running, r.brokers[i])
	if err := peer.Start(r.brokers[i]); err != nil {
		return err
	}
	both := []contender{{fetched{p: secured}, peer.Replicated}, {fetched{p: r.brokers[i]}, peer.Open}}
	for i := range both {
		if both[i].fetched, err = r.fill(both[i].p); err != nil {
			return err
		}
	}
	for _, c := range both {
		if err := r.countAllocations(c); err != nil {
			return fmt.Errorf("allocations of %s: %w", c.system, err)
		}
	}
	return r.contend("acls", 3*r.o.Pairs, both, 16, 64)
}

// countAllocations uses the smallest requests. The node's counter is off by some thousands, and
// reading it allocates too, so only very many requests give a sharp figure.
func (r *Run) countAllocations(c contender) error {
	const long = 2 * time.Second
	wrote, err := r.write(c.p, 1, long)
	if err != nil {
		return err
	}
	read, err := c.read(1, long)
	if err != nil {
		return err
	}
	s := report.Series{Row: "acls", Metric: "allocations", Unit: "a request", System: c.system, Less: true}
	s.Case = "produce, one record"
	r.add(s, wrote.allocations/float64(wrote.requests))
	s.Case = "fetch, one batch from eight partitions"
	r.add(s, read.allocations/float64(read.requests))
	return nil
}

// saslSSL compares the systems as most clusters run: with TLS, SCRAM and an authorizer.
func (r *Run) saslSSL() error {
	r.down()
	defer r.down()
	var all []contender
	for _, p := range r.securable() {
		f, err := r.warmSASLSSL(p)
		if err != nil {
			return fmt.Errorf("start of %s: %w", p.Name(), err)
		}
		all = append(all, contender{f, p.Name()})
	}
	return r.contend("sasl-ssl", r.o.Pairs, all, 64, 1024)
}

// securable leaves out the strict node, whose fsyncs would hide what security costs.
func (r *Run) securable() []peer.Peer {
	return slices.DeleteFunc(slices.Clone(r.brokers), func(p peer.Peer) bool { return p.Name() == peer.Strict })
}

// startSecured starts a broker like p with a second listener, and lets peer.User read and write
// the topics of the benchmark. That takes two of its ACLs. The others are for other users, and
// their names and prefixes lie all around those topics. The broker ends with down.
func (r *Run) startSecured(p peer.Peer, protocol rig.Protocol, acls int, env ...string) (peer.Peer, error) {
	secured, err := peer.WithListener(p, protocol, env...)
	if err != nil {
		return nil, err
	}
	r.running = append(r.running, secured)
	if err := peer.Start(secured); err != nil {
		return nil, err
	}
	const literal, prefixed = kmsg.ACLResourcePatternTypeLiteral, kmsg.ACLResourcePatternTypePrefixed
	var all []kmsg.CreateACLsRequestCreation
	for i := range acls - 2 {
		pattern := []kmsg.ACLResourcePatternType{literal, prefixed}[i%2]
		all = append(all, load.Allow(fmt.Sprint("team-", i%997), kmsg.ACLOperationRead, pattern, fmt.Sprint(topicPrefix, i/10)))
	}
	all = append(all, load.Allow(peer.User, kmsg.ACLOperationRead, prefixed, topicPrefix), load.Allow(peer.User, kmsg.ACLOperationWrite, prefixed, topicPrefix))
	return secured, load.CreateACLs(secured.Addr(), all)
}

func (r *Run) warmSASLSSL(open peer.Peer) (fetched, error) {
	p, err := r.startSecured(open, rig.SASLSSL, 2)
	if err != nil {
		return fetched{}, err
	}
	f, err := r.fill(p)
	if err != nil {
		return f, err
	}
	err = r.untilWarm(p, 40*time.Second, func() (float64, error) {
		wrote, err := r.write(p, 64<<10, warmTurn(p))
		return wrote.megabytesPerSecond(), err
	})
	if err != nil {
		return f, err
	}
	return f, r.warmTLS(f)
}

// contend measures produce and fetch in turn. Who goes first changes with each round.
func (r *Run) contend(row string, rounds int, all []contender, batchKiB, fetchKiB int) error {
	const long = 1200 * time.Millisecond
	for range r.rounds(row, rounds) {
		for _, c := range all {
			read, err := c.read(fetchKiB<<10, long)
			if err != nil {
				return fmt.Errorf("fetch from %s: %w", c.system, err)
			}
			r.addCosts(report.Series{Row: row, Case: fmt.Sprintf("fetch, %d KiB a partition", fetchKiB), System: c.system}, read)
		}
		for _, c := range all {
			wrote, err := r.write(c.p, batchKiB<<10, long)
			if err != nil {
				return fmt.Errorf("produce to %s: %w", c.system, err)
			}
			r.addCosts(report.Series{Row: row, Case: fmt.Sprintf("produce, 100 B in %d KiB", batchKiB), System: c.system}, wrote)
		}
		slices.Reverse(all)
	}
	return nil
}

// work is what a load has moved, and what that cost the broker.
type work struct {
	bytes, requests int64
	took            time.Duration
	cpuSeconds      float64
	allocations     float64 // 0 for Apache Kafka
}

func (w work) megabytesPerSecond() float64 { return float64(w.bytes) / 1e6 / w.took.Seconds() }

func (r *Run) addCosts(s report.Series, w work) {
	s.Metric, s.Unit = "throughput", "MB/s"
	r.add(s, w.megabytesPerSecond())
	s.Metric, s.Unit, s.Less = "CPU", "s/GB", true
	r.add(s, w.cpuSeconds/(float64(w.bytes)/1e9))
}

func (f fetched) read(partitionBytes int, long time.Duration) (work, error) {
	if err := f.cache(); err != nil {
		return work{}, err
	}
	return costOf(f.p, func() (work, error) {
		got, err := f.drain(int32(partitionBytes), long)
		return work{bytes: got.Bytes, requests: got.Requests, took: got.Took}, err
	})
}

// write fills a new topic through the second listener, and waits until the broker has deleted it.
func (r *Run) write(p peer.Peer, batchBytes int, long time.Duration) (work, error) {
	const partitions = 16
	topic, login := r.topic(), peer.Login(p)
	batch, err := load.Build(load.Shape{RecordBytes: 100, BatchBytes: batchBytes}, 7)
	if err != nil {
		return work{}, err
	}
	if err := load.CreateTopics(p.Addr(), load.Topic{Name: topic, Partitions: partitions}); err != nil {
		return work{}, err
	}
	if err := touch(p, topic, partitions); err != nil {
		return work{}, err
	}
	r.settle()
	wrote, err := costOf(p, func() (work, error) {
		w, err := load.Saturate(load.SaturateOptions{
			Addr: login.Addrs[0], Login: login, Topic: topic, Partitions: partitions, Conns: conns, InFlight: inFlight, Batch: batch,
			For: long, Limit: maxWritten,
		})
		return work{bytes: w.PlainBytes, requests: w.Requests, took: w.Took}, err
	})
	err = cmp.Or(err, load.DeleteTopic(p.Addr(), topic))
	awaitRemoval(peer.Cluster{p}, partitions, topic)
	return wrote, err
}

// costOf adds the broker's CPU and allocations to what a load reports. Reading the allocations
// allocates too, so that is measured as well and taken off.
func costOf(p peer.Peer, do func() (work, error)) (work, error) {
	_, _ = allocations(p) // the first reading after a pause fills the pools
	idle, err1 := allocations(p)
	before, err2 := allocations(p)
	cpuBefore, err3 := peer.CPUSeconds(p.PID())
	w, err := do()
	cpuAfter, err4 := peer.CPUSeconds(p.PID())
	after, err5 := allocations(p)
	w.cpuSeconds, w.allocations = cpuAfter-cpuBefore, after-before-(before-idle)
	return w, cmp.Or(err, err1, err2, err3, err4, err5)
}

func allocations(p peer.Peer) (float64, error) {
	admin, ok := peer.Admin(p)
	if !ok {
		return 0, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	value, err := rig.Metric(ctx, admin, "go_memstats_mallocs_total")
	if err != nil {
		return 0, err
	}
	return strconv.ParseFloat(value, 64)
}
