package suite

import (
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

const (
	fetchPartitions = 16
	fetchConns      = 2
)

// fetched is a filled topic of one system.
type fetched struct {
	p     peer.Peer
	topic string
	ends  []int64
	bytes int64
}

// fetch measures the throughput of readers, and its CPU. It reads from the page cache with three fetch
// sizes, and once from the disk.
func (r *Run) fetch() error {
	r.up()
	var ready []fetched
	for _, p := range r.running {
		if p.Name() == peer.CeilingF {
			continue
		}
		f, err := r.fill(p)
		if err != nil {
			r.fail("fetch load of "+p.Name(), err)
			continue
		}
		ready = append(ready, f)
	}
	defer func() {
		for _, f := range ready {
			if !isCeiling(f.p) {
				_ = load.DeleteTopic(f.p.Addr(), f.topic)
			}
		}
	}()
	r.settle()
	if !r.fetchRounds(ready, "fetch", "warm") {
		return nil
	}
	return r.fetchCold(ready)
}

// fetchRounds reads the topics with three fetch sizes. A whole run also traces one pass.
// It returns false if the time is used up.
func (r *Run) fetchRounds(ready []fetched, row, how string) bool {
	sizes := []int{1024, 256, 64}
	for round := range r.rounds(row, r.o.Pairs) {
		for _, kib := range sizes {
			what := fmt.Sprintf("%s, %d KiB a partition", how, kib)
			if r.over("fetch from " + what + " on") {
				return false
			}
			for _, f := range ready {
				w, err := r.warmed(f.p, round, func(long time.Duration) (work, error) {
					if err := f.cache(); err != nil {
						return work{}, err
					}
					return r.fetchOnce(f, what, int32(kib<<10), long)
				})
				r.addFetched(f, what, w, err)
			}
		}
	}
	if !r.short() {
		r.fetchTraced(ready, how)
	}
	return true
}

// fill fills a topic. The ceiling gets a file instead.
func (r *Run) fill(p peer.Peer) (fetched, error) { return r.fillOn(peer.Cluster{p}, 0) }

// fillOn fills a topic that one node of a cluster leads. All replicas of all nodes' topics
// together have the size of a single node's.
func (r *Run) fillOn(c peer.Cluster, node int) (fetched, error) {
	p, total := c[node], int64(1<<30)/int64(len(c)*len(c))
	if r.o.Quick {
		total /= 2
	}
	f := fetched{p: p, bytes: total}
	if _, file, ok := peer.Raw(p); ok {
		return f, writeZeros(file, total)
	}
	var err error
	if f.topic, err = r.ledTopic(c, node, fetchPartitions); err != nil {
		return f, err
	}
	batch, err := load.Build(load.Shape{RecordBytes: 100, BatchBytes: 16 << 10, Codec: record.None}, 7)
	if err != nil {
		return f, err
	}
	if _, err = load.Saturate(load.SaturateOptions{
		Addr: p.Addr(), Topic: f.topic, Partitions: fetchPartitions, Conns: conns, InFlight: inFlight, Batch: batch,
		For: time.Minute, Limit: total,
	}); err != nil {
		return f, err
	}
	f.ends, err = load.Ends(p.Addr(), f.topic, fetchPartitions)
	return f, err
}

func writeZeros(name string, size int64) error {
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	piece := make([]byte, 1<<20)
	for at := int64(0); at < size && err == nil; at += int64(len(piece)) {
		_, err = f.WriteAt(piece, at)
	}
	return errors.Join(err, f.Close())
}

func (r *Run) fetchOnce(f fetched, what string, partitionBytes int32, long time.Duration) (work, error) {
	defer r.profile(f.p, "fetch "+what)()
	return onAllNodes(peer.Cluster{f.p}, func(int) (int64, error) {
		if addr, _, ok := peer.Raw(f.p); ok {
			got, err := load.DrainRaw(addr, f.bytes, int(partitionBytes)*fetchPartitions/fetchConns, fetchConns, long)
			return got.Bytes, err
		}
		got, err := f.drain(partitionBytes, long)
		return got.Bytes, err
	})
}

func (r *Run) addFetched(f fetched, what string, w work, err error) {
	if err != nil {
		r.fail("fetch "+what+" on "+f.p.Name(), err)
		return
	}
	r.addWorkOf(f.p.Name(), what, names{row: "fetch", cpuRow: "cpu", cpuCase: "fetch "}, w)
}

// cache reads the topic once, which brings it into the page cache. The kernel may have taken it out
// while the other systems were measured.
func (f fetched) cache() error {
	if _, file, ok := peer.Raw(f.p); ok {
		in, err := os.Open(file)
		if err != nil {
			return err
		}
		defer in.Close()
		_, err = io.Copy(io.Discard, in)
		return err
	}
	_, err := f.drain(1<<20, 0)
	return err
}

// drain reads the topic, through the second listener if the system has one.
func (f fetched) drain(partitionBytes int32, long time.Duration) (load.Read, error) {
	login := peer.Login(f.p)
	return load.Drain(load.DrainOptions{
		Addr: login.Addrs[0], Login: login, Topic: f.topic, Partitions: len(f.ends), Conns: min(fetchConns, len(f.ends)),
		PartitionBytes: partitionBytes, MaxBytes: 50 << 20, For: long, Ends: f.ends,
	})
}

// fetchCold drops the page cache before each pass. That needs root.
func (r *Run) fetchCold(ready []fetched) error {
	if os.Geteuid() != 0 {
		r.Out.Absent["fetch with a cold cache"] = "dropping the page cache needs root"
		return nil
	}
	for range r.rounds("fetch cold", max(r.o.Pairs/2, 1)) {
		for _, f := range ready {
			if isCeiling(f.p) {
				continue
			}
			if err := dropCaches(); err != nil {
				r.Out.Absent["fetch with a cold cache"] = err.Error()
				return nil
			}
			const what = "cold, 1024 KiB a partition"
			w, err := r.fetchOnce(f, what, 1<<20, 0)
			r.addFetched(f, what, w, err)
		}
	}
	return nil
}
