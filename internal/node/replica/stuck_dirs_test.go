package replica

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/metadata/brokerlease"
	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// hangingDisk lets all changes below /bad wait.
type hangingDisk struct {
	mu          sync.Mutex
	thaw        chan struct{} // nil while it works
	waiting     int
	takesWrites bool // as the page cache does
}

func (h *hangingDisk) before(op errfs.Op) *errfs.Fault {
	h.mu.Lock()
	thaw := h.thaw
	if thaw == nil || !op.Kind.Changes() || h.takesWrites && op.Kind != errfs.Sync || !strings.HasPrefix(op.Path, "/bad") {
		h.mu.Unlock()
		return nil
	}
	h.waiting++
	h.mu.Unlock()
	<-thaw
	return nil
}

func (h *hangingDisk) hang() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.thaw = make(chan struct{})
}

func (h *hangingDisk) resume() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.thaw != nil {
		close(h.thaw)
	}
	h.thaw, h.waiting = nil, 0
}

// isStuck knows of a hang only once a call has met it.
func (h *hangingDisk) isStuck(d *logdir.Dir) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return d.Path == "/bad" && h.waiting > 0
}

func rigWithHangingDisk(t *testing.T, takesWrites bool) (*rig, *hangingDisk) {
	disk := &hangingDisk{takesWrites: takesWrites}
	r := newRig(t, errfs.Wrap(vfs.NewMem(), errfs.Hooks{Before: disk.before}), "/good", "/bad")
	r.opts.Stuck = disk.isStuck
	r.opts.Config.HighWatermarkCheckpointIntervalMs = time.Hour.Milliseconds()
	r.start().m.SetStraysAside()
	t.Cleanup(func() {
		disk.resume()
		r.stop(true)
	})
	return r, disk
}

// topicIn creates a topic with one partition, which this broker leads alone in the ISR, in the directory at path.
func (r *rig) topicIn(path, name string, id types.UUID) types.TopicIDPartition {
	dir := r.set.Dirs[0]
	if dir.Path != path {
		dir = r.set.Dirs[1]
	}
	r.apply(&recordschema.TopicRecord{Name: name, TopicID: id}, &recordschema.PartitionRecord{
		TopicID: id, Replicas: []int32{self, 2}, ISR: []int32{self}, Leader: self, Directories: []types.UUID{dir.ID, types.UnassignedDir},
	})
	return tpID(name, id, 0)
}

func (r *rig) awaitCaughtUp() {
	r.t.Helper()
	for deadline := time.Now().Add(testkit.Patience); time.Now().Before(deadline); time.Sleep(time.Millisecond) {
		r.m.catchUp()
		r.m.applyMu.Lock()
		left := len(r.m.deferred)
		r.m.applyMu.Unlock()
		if left == 0 {
			return
		}
	}
	r.t.Fatal("partitions stay deferred")
}

func TestAHungAppendHoldsUpNoChangeOnAnotherDiskAndItsReplacedLeaderLetsGo(t *testing.T) {
	t.Parallel()
	r, disk := rigWithHangingDisk(t, true)
	good, bad := r.topicIn("/good", "good", topicID(1)), r.topicIn("/bad", "bad", topicID(2))
	r.mustProduce(-1, bad, batchOf(t, 1, "acknowledged"))
	r.changeLeader(good.TopicID, 0, partition.NoLeader)
	fetched, produced := make(chan []FetchResult, 1), make(chan ProduceResult, 1)
	r.m.Fetch(consumerFetch(3_600_000, fetchPart(bad, 1)), func(results []FetchResult) { fetched <- results })
	disk.hang()
	p, _ := r.m.local(bad.TopicPartition())
	r.m.Produce(&ProduceInput{Acks: -1, Version: 12, TimeoutMs: 3_600_000, Partitions: []ProducePartition{{TP: bad, Records: batchOf(t, 2, "in flight")}}},
		func(results []ProduceResult) { produced <- results[0] })
	p.leadership.RLock() // as an append does that hangs
	release := sync.OnceFunc(p.leadership.RUnlock)
	defer release()
	for !disk.isStuck(p.dir()) {
		time.Sleep(time.Millisecond)
	}

	r.changeLeader(bad.TopicID, 0, 2)
	r.changeLeader(good.TopicID, 0, self)
	r.mustProduce(-1, good, batchOf(t, 3, "meanwhile"))
	if code := kerrors.Code((<-fetched)[0].ErrorCode); code != kerrors.NotLeaderOrFollower {
		t.Errorf("the waiting fetch gets %v", code)
	}
	if res := <-produced; kerrors.CodeOf(res.Err) != kerrors.NotLeaderOrFollower || res.CurrentLeader == nil || res.CurrentLeader.LeaderID != 2 {
		t.Errorf("the waiting append gets %v, and the leader %+v", res.Err, res.CurrentLeader)
	}
	if p.lease() != brokerlease.Expired {
		t.Error("the broker's lease vouches for a partition that has missed a change")
	}

	release()
	disk.resume()
	r.awaitCaughtUp()
	if v := p.view.Load(); v.Role != partition.RoleFollower || v.Leader != 2 || v.isWithdrawn() || p.lease() != brokerlease.Steady {
		t.Errorf("after the recovery the view is %+v", v.View)
	}
}

// Topics are created, deleted, created again and moved between leaders, while one disk hangs for a part of the time.
func TestAfterAHangAllPartitionsAreAsTheMetadataSaysAndHaveOnlyTheirOwnRecords(t *testing.T) {
	t.Parallel()
	seed := testkit.Seed(t)
	for n := range testkit.Seeds(6) {
		t.Run(fmt.Sprint("case ", n), func(t *testing.T) {
			t.Parallel()
			rnd := rand.New(rand.NewPCG(seed, n))
			r, disk := rigWithHangingDisk(t, false)
			type topic struct {
				tp     types.TopicIDPartition
				values []string
			}
			topics := map[string]*topic{}
			names, paths := []string{"a", "b", "c"}, []string{"/good", "/bad"}
			hangAt := 3 + rnd.IntN(5)
			for step := range 20 {
				if step == hangAt {
					disk.hang()
				}
				name := names[rnd.IntN(len(names))]
				switch known := topics[name]; {
				case known == nil:
					topics[name] = &topic{tp: r.topicIn(paths[rnd.IntN(2)], name, topicID(byte(step+1)))}
				case rnd.IntN(3) == 0:
					r.apply(&recordschema.RemoveTopicRecord{TopicID: known.tp.TopicID})
					delete(topics, name)
				default:
					r.changeLeader(known.tp.TopicID, 0, partition.NoLeader)
					r.changeLeader(known.tp.TopicID, 0, self)
				}
				if known := topics[name]; known != nil {
					p, _ := r.m.local(known.tp.TopicPartition())
					if step < hangAt || !p.isDeferred.Load() && p.dir().Path == "/good" {
						known.values = append(known.values, fmt.Sprint(step))
						r.mustProduce(-1, known.tp, batchOf(t, 1, fmt.Sprint(step)))
					}
				}
			}
			disk.resume()
			r.awaitCaughtUp()
			for name, known := range topics {
				r.mustProduce(-1, known.tp, batchOf(t, 1, "last"))
				if got, want := fmt.Sprint(r.readAll(known.tp)), fmt.Sprint(append(known.values, "last")); got != want {
					t.Errorf("%s has the records %s, want %s", name, got, want)
				}
			}
			if logs := r.logs.All(); len(logs) != len(topics) {
				t.Errorf("there are %d logs for %d topics", len(logs), len(topics))
			}
		})
	}
}
