package remote

import (
	"errors"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// checkCache compares the accounts of the cache with its entries, when nothing is under way that could go on.
func (s *readerSite) checkCache(held int) {
	s.t.Helper()
	synctest.Wait()
	c := &s.p.s.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	var usedBytes, blockBytes, largest int64
	var present, loading int
	for key, e := range c.entries {
		usedBytes += e.chargedBytes
		held -= e.holders
		if key.block != metaBlock {
			blockBytes += e.chargedBytes
			largest = max(largest, e.chargedBytes)
		}
		if e.inMemory() {
			present++
		}
		if e.loading {
			loading++
		}
		if e.chargedBytes < int64(cap(e.data)) || e.holders < 0 || e.inMemory() == e.loading && (e.loading || e.chargedBytes > 0) {
			s.t.Fatalf("block %d is charged %d bytes for %d, with %d holders", key.block, e.chargedBytes, cap(e.data), e.holders)
		}
	}
	if usedBytes != c.usedBytes || blockBytes != c.blockBytes || present != c.present.Len() || held != 0 || loading > 0 && c.running+len(c.queue) == 0 {
		s.t.Fatalf("the cache counts %d of %d bytes and %d of %d entries; %d holds are missing, and %d entries wait for %d loads",
			c.usedBytes, usedBytes, c.present.Len(), present, held, loading, c.running+len(c.queue))
	}
	if limit := s.p.s.Config().CacheBytes; blockBytes > max(limit, largest) {
		s.t.Fatalf("the blocks have %d bytes in a cache of %d", blockBytes, limit)
	}
}

func TestMoreReadersThanBlocksAllAdvance(t *testing.T) {
	for name, c := range map[string]struct {
		fetchBytes int
		pause      time.Duration
	}{
		"fast": {1 << 20, readerPause},
		"slow": {1, 8 * time.Second}, // each would keep its block for two minutes
	} {
		readerTest(t, readerMiBs(), 8<<20, func(s *readerSite) {
			const readers = 16
			var offsets [readers]int64
			for i := range offsets {
				offsets[i] = int64(3 * i * readerBlockOffsets)
			}
			first := offsets
			for range 12 {
				for i, offset := range offsets {
					var err error
					if offsets[i], err = s.try(offset, c.fetchBytes); err != nil && !errors.Is(err, ErrLoading) {
						t.Fatal(err)
					}
					offsets[i] %= s.manifest.End()
				}
				time.Sleep(c.pause)
				s.checkCache(0)
			}
			for i := range offsets {
				if offsets[i] == first[i] {
					t.Errorf("the %s reader %d has got nothing", name, i)
				}
			}
		})
	}
}

func TestUnreadBlocksAreNotDroppedForOthers(t *testing.T) {
	readerTest(t, readerMiBs(), 8<<20, func(s *readerSite) {
		s.read(0, 1<<20)
		s.read(5, 1) // a second reader is in the middle of that block
		began := time.Now()
		for block := range int64(7) {
			s.read(block*readerBlockOffsets, 1)
		}
		s.read(7*readerBlockOffsets, 1)
		if waited := time.Since(began).Round(time.Second); waited != protectedFor {
			t.Errorf("a block was dropped after %v", waited)
		}
	})
}

// readerShapes have blocks on the heap, in mappings, in mappings that are used again, and larger than the smallest cache.
var readerShapes = []func() *readerLog{
	func() *readerLog { return newReaderLog(200, 200, 1000) },
	func() *readerLog { return newReaderLog(60, 30<<10, 100<<10) },
	func() *readerLog { return newReaderLog(80, 300<<10, 5<<20) },
	func() *readerLog { return newReaderLog(4, 1500<<10, 4<<20) },
}

// readerModel is readers that read, hold, seek and pause while the store has faults.
type readerModel struct {
	*readerSite
	offsets [4]int64
	held    []readerHold
}

type readerHold struct {
	log.ReadResult
	offset int64
}

func (m *readerModel) readOn(t *rapid.T) {
	offset := &m.offsets[rapid.IntRange(0, len(m.offsets)-1).Draw(t, "reader")]
	maxBytes := rapid.SampledFrom([]int{1, 1 << 20}).Draw(t, "maxBytes")
	for range 4 {
		got, err := m.p.Read(readerInput(*offset, maxBytes))
		switch {
		case err == nil:
			m.held = append(m.held, readerHold{got, *offset})
			*offset = m.check(got, *offset) % m.manifest.End()
			if rapid.IntRange(0, 3).Draw(t, "keeps") > 0 {
				m.release(len(m.held) - 1)
			}
		case !errors.Is(err, ErrLoading) && kerrors.CodeOf(err) != kerrors.KafkaStorageError:
			t.Fatalf("read at %d: %v", *offset, err)
		}
		time.Sleep(2 * time.Millisecond)
	}
}

// release checks that the bytes have stayed for as long as they were held.
func (m *readerModel) release(i int) {
	m.check(m.held[i].ReadResult, m.held[i].offset)
	m.held[i].Release()
	m.held = slices.Delete(m.held, i, i+1)
}

func (m *readerModel) step(t *rapid.T) {
	switch rapid.SampledFrom([]string{"read", "read", "read", "read", "seek", "release", "pause", "fault", "lose", "repair"}).Draw(t, "step") {
	case "read":
		m.readOn(t)
	case "seek":
		m.offsets[0] = rapid.Int64Range(0, m.manifest.End()-1).Draw(t, "offset")
	case "release":
		if len(m.held) > 0 {
			m.release(0)
		}
	case "pause":
		time.Sleep(rapid.SampledFrom([]time.Duration{time.Second, protectedFor, patience, 2 * idleFor}).Draw(t, "pause"))
	case "fault":
		begin := readerFaults[rapid.SampledFrom(slices.Sorted(maps.Keys(readerFaults))).Draw(t, "fault")]
		m.store.set(func() {
			m.repair()
			begin(m.store)
		})
	case "lose":
		i := rapid.IntRange(0, len(m.slices)-1).Draw(t, "slice")
		m.store.set(func() { m.store.objects[m.logKey(i)] = m.slices[i][:len(m.slices[i])/2] })
	case "repair":
		m.store.set(m.repair)
	}
	m.checkCache(len(m.held))
}

func TestTheCacheKeepsItsAccountsAndItsBytes(t *testing.T) {
	var logs []*readerLog
	for _, shape := range readerShapes {
		logs = append(logs, shape())
	}
	rapid.Check(t, func(t *rapid.T) {
		rapid.SyncTest(t, func(t *rapid.T) {
			l := logs[rapid.IntRange(0, len(logs)-1).Draw(t, "shape")]
			cacheBytes := rapid.SampledFrom([]int64{8 << 10, 1 << 20, 4 << 20, 16 << 20}).Draw(t, "cache")
			m := &readerModel{readerSite: newReaderSite(t, l, cacheBytes)}
			defer m.close()
			for range 40 {
				m.step(t)
			}
			m.store.set(m.repair)
			for len(m.held) > 0 {
				m.release(0)
			}
			for _, offset := range m.offsets {
				m.recovers(offset)
			}
			time.Sleep(4 * idleFor)
			m.checkCache(0)
			if c := &m.p.s.cache; c.size() != 0 || len(c.entries) > 0 || c.running > 0 || c.spent.Len() > 0 {
				t.Fatalf("the idle cache has %d bytes in %d entries", c.size(), len(c.entries))
			}
		})
	})
}
