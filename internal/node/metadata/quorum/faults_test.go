package quorum

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

func (c *trio) addObserver() {
	c.disks[4] = vfs.NewMem()
	if err := Format(c.disks[4], testDir, FormatOptions{}); err != nil {
		c.t.Fatal(err)
	}
	c.open(4)
}

// agree commits a last record, and checks that all nodes then have the same log and topics,
// with the confirmed ones among them.
func (c *trio) agree(confirmed ...string) {
	c.t.Helper()
	c.propose("last")
	for id := range int32(len(c.net.nodes)) {
		c.until(fmt.Sprintf("node %d has the last record", id+1), func() bool { return c.has(id+1, "last") })
	}
	c.steps(electionTicks)
	c.sameLogs()
	want := slices.Sorted(slices.Values(c.net.tapes[1].topicNames()))
	for id, l := range c.net.tapes {
		if got := slices.Sorted(slices.Values(l.topicNames())); !slices.Equal(got, want) || len(l.gaps) > 0 {
			c.t.Errorf("node %d has %v (gaps %v), node 1 has %v", id, got, l.gaps, want)
		}
	}
	for _, name := range confirmed {
		if !slices.Contains(want, name) {
			c.t.Fatalf("%s was committed and is lost", name)
		}
	}
}

// TestNothingCommittedIsLost runs three voters and an observer through random power cuts, slow
// disks, network failures, snapshots, new disks and restored ones. What any listener ever saw must
// be there in the end, and no node may take a power cut for damage.
func TestNothingCommittedIsLost(t *testing.T) {
	first := testkit.Seed(t)
	for seed := first; seed < first+testkit.Seeds(5); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			withTrio(t, seed, func(t *testing.T, c *trio) {
				rng := rand.New(rand.NewPCG(seed, 2))
				c.addObserver()
				c.setLoss(10)
				var confirmed []string
				for round := range 100 {
					id := 1 + rng.Int32N(4)
					_, l := c.node(id)
					confirmed = append(confirmed, l.topicNames()...)
					c.randomFault(rng, id)
					for id := range int32(3) {
						n, _ := c.node(id + 1)
						_, _ = n.Propose(topics(fmt.Sprintf("r%d-%d", round, id)), true) // only leaders accept, deposed ones too
					}
					c.steps(rng.IntN(electionTicks))
				}
				c.setLoss(0)
				for id := range int32(4) {
					c.setCut(id+1, false)
					c.fsyncTime[id+1].Store(0)
				}
				c.agree(confirmed...)
			})
		})
	}
}

func (c *trio) randomFault(rng *rand.Rand, id int32) {
	switch rng.IntN(8) {
	case 0:
		c.crash(id, 50*rng.IntN(3))
		c.open(id)
	case 1, 2:
		c.setCut(id, rng.IntN(3) == 0)
	case 3:
		c.fsyncTime[id].Store(rng.Int64N(4) * int64(tickTime))
	case 4:
		c.fsyncTime[id].Store(0)
		c.steps(2) // virtual time stands still while we wait for the lock of a running fsync
		synctest.Wait()
		if n, l := c.node(id); len(l.batches) > 0 && l.next > l.snapshot.Offset {
			if _, err := n.TakeSnapshot(imageOf(c.t, l)); err != nil {
				c.t.Fatal(err)
			}
		}
	case 5:
		c.backups[id] = c.disks[id].CrashClone(vfs.CrashOptions{})
	case 6:
		if id == 4 || c.catchingUp(id%3+1) || c.catchingUp((id+1)%3+1) {
			return // three voters survive the loss of one disk
		}
		c.crash(id, 0)
		c.settle() // the last messages of the process
		if c.newDisk(id); c.backups[id] != nil && rng.IntN(2) == 0 {
			c.restore(id, c.backups[id])
		}
		c.open(id)
	}
}

// TestObserverTruncates: an observer is cut off together with the leader, and fetches a batch
// that never commits.
func TestObserverTruncates(t *testing.T) {
	withTrio(t, 1, func(t *testing.T, c *trio) {
		c.addObserver()
		c.propose("a")
		c.until("the observer follows", func() bool { return c.has(4, "a") })
		old := c.awaitLeader()
		c.setCut(old.opts.NodeID, true)
		c.setCut(4, true)
		orphan := mustPropose(t, old, "orphan")
		observer, _ := c.node(4)
		c.until("the observer has the orphan", func() bool { return observer.Status().LogEndOffset > orphan })
		c.propose("b")
		c.setCut(old.opts.NodeID, false)
		c.setCut(4, false)
		c.agree("a", "b")
	})
}

const testLogDir = testDir + "/" + logDirName + "/"

// TestDamagedVoterRefuses damages what a voter has acknowledged. It must refuse every start,
// until its directory is formatted anew, as docs/operations/voters.md describes.
func TestDamagedVoterRefuses(t *testing.T) {
	const segment = testLogDir + "00000000000000000000.log"
	for name, damage := range map[string]func(*vfs.Mem) error{
		"a flipped bit": func(d *vfs.Mem) error {
			data, err := checkpoint.ReadFile(d, segment, 1<<20)
			data[bytes.Index(data, []byte("confirmed"))] ^= 1
			return errors.Join(err, checkpoint.WriteFile(d, segment, data))
		},
		"no segment":     func(d *vfs.Mem) error { return d.Remove(segment) },
		"no vote":        func(d *vfs.Mem) error { return d.Remove(testLogDir + quorumStateFile) },
		"no durable end": func(d *vfs.Mem) error { return d.Remove(testLogDir + durableEndFile) },
	} {
		withTrio(t, 1, func(t *testing.T, c *trio) {
			c.propose("confirmed")
			id := c.awaitLeader().opts.NodeID%3 + 1
			c.crash(id, 100)
			if err := damage(c.disks[id]); err != nil {
				t.Fatal(err)
			}
			for range 2 {
				if _, err := Open(c.options(id)); !errors.Is(err, ErrDamaged) {
					t.Fatalf("%s: opened with %v", name, err)
				}
			}
			c.newDisk(id)
			c.open(id)
			c.agree("confirmed")
		})
	}
}

func TestDurableEndGolden(t *testing.T) {
	if got, want := hex.EncodeToString(encodeDurableEnd(258)), "00000000000001027eb15a0a"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func FuzzDurableEnd(f *testing.F) {
	f.Add(encodeDurableEnd(258))
	f.Fuzz(func(t *testing.T, b []byte) {
		if offset := decodeDurableEnd(b); offset != 0 && !bytes.Equal(encodeDurableEnd(offset), b) {
			t.Errorf("%x was read as %d", b, offset)
		}
	})
}

// FuzzMessage: whatever arrives from the network, raft gets only whole batches.
func FuzzMessage(f *testing.F) {
	n := &Node{id: trioVoters()[0].raftID(), voters: voterSet{voters: trioVoters()}}
	batches, err := encodeRecords(topics("a"), 0, 1, 1, true)
	if err != nil {
		f.Fatal(err)
	}
	one, good := uint64(1), batches[0].batch
	for _, data := range [][]byte{good, nil, good[:len(good)-1], bytes.ReplaceAll(good, []byte("a"), []byte("b"))} {
		b, _ := EncodeMessage(&raftpb.Message{
			Type: raftpb.MsgApp.Enum(), To: &n.id, From: new(trioVoters()[1].raftID()), Term: &one,
			Entries: []*raftpb.Entry{{Index: &one, Term: &one, Data: data}},
		})
		f.Add(b)
		f.Add(append(b, describe(trioVoters()[1])...))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := DecodeMessage(b)
		if err != nil || n.checkMessage(m) != nil {
			return
		}
		if v, err := decodeSender(senderOf(m)); err == nil && len(describe(v)) > maxOtherBytes {
			t.Errorf("accepted the sender %v", v)
		}
		for _, e := range m.GetEntries() {
			if batch, err := record.Parse(e.GetData()); err != nil || batch.Verify() != nil {
				t.Errorf("accepted the entry %x", e.GetData())
			}
		}
	})
}
