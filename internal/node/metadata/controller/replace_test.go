package controller

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/extension/balance"
	"github.com/tidemark-io/tidemark/internal/extension/replacing"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

const (
	replaceAfterMs = 60_000
	gib            = 1 << 30
)

// replacingWorld has brokers that report disks of 100 GiB, on which each partition has 1 GiB.
type replacingWorld struct {
	*world
	t            interface{ Fatalf(string, ...any) }
	usedPercent  map[int32]int64
	incomplete   map[string][]int32
	lacksSources map[int32][]string
	// silent is a broker that makes no reports, as one of an older release.
	silent int32
}

// newReplacingWorld has a broker for each letter of racks, and the topic foo with these replicas.
func newReplacingWorld(t interface{ Fatalf(string, ...any) }, racks, assignment string) *replacingWorld {
	w := &replacingWorld{world: newWorld(testOptions(100), true), t: t, usedPercent: map[int32]int64{}}
	w.nowMs = 10_000
	for i, rack := range racks {
		w.do("up %d rack=%c release=current", i+1, rack)
	}
	w.do("create\nfoo assign=%s", assignment)
	w.do("incremental\nbroker/ broker.replace.after.ms=%d", replaceAfterMs)
	return w
}

// do runs a command of the scripts, and returns what it prints.
func (w *replacingWorld) do(format string, values ...any) string {
	line, input, _ := strings.Cut(fmt.Sprintf(format, values...), "\n")
	cmd, cmdArgs, err := datadriven.ParseLine(line)
	if err != nil {
		w.t.Fatalf("%s: %v", line, err)
	}
	var out strings.Builder
	w.apply(w.run(args{&datadriven.TestData{Cmd: cmd, CmdArgs: cmdArgs, Input: input}}, &out))
	return out.String()
}

func (w *replacingWorld) apply(records recs) {
	if err := w.append(records); err != nil {
		w.t.Fatalf("%v", err)
	}
}

func (w *replacingWorld) partitions() []*image.Partition {
	foo, _ := w.core.Image().Topics.ByName("foo")
	return foo.Partitions
}

// kill fences brokers, and lets the controller notice that.
func (w *replacingWorld) kill(ids ...int32) {
	for _, id := range ids {
		w.apply(w.core.BrokerGone(id, w.epoch(id)).Records)
	}
	w.round(0)
}

func (w *replacingWorld) report() {
	for b := range w.core.Image().Cluster.All() {
		sizes := map[int32]int64{}
		for i, p := range w.partitions() {
			if p.Leader == b.ID || slices.Contains(p.AddingReplicas, b.ID) {
				sizes[int32(i)] = gib
			}
		}
		disk := replacing.Disk{
			Disk:  balance.Disk{TotalBytes: 100 * gib, UsableBytes: (100 - w.usedPercent[b.ID]) * gib},
			Sizes: map[string]map[int32]int64{"foo": sizes},
		}
		if !b.Fenced && b.ID != w.silent {
			w.core.NoteDisks(w.nowMs, b.ID, b.Epoch, &replacing.Report{Disks: []replacing.Disk{disk}, Incomplete: w.incomplete, LacksSources: w.lacksSources[b.ID]})
		}
	}
}

// round lets some time pass and all brokers report, and returns what the controller then does.
func (w *replacingWorld) round(afterMs int64) []Replacement {
	w.nowMs += afterMs
	for w.core.Sweeping() {
		w.apply(w.core.sweepOn())
	}
	w.report()
	watched := w.core.WatchDeadBrokers(w.nowMs)
	w.apply(watched.Records)
	if watched.Response.Survey == nil {
		return watched.Response.Cancelled
	}
	begun := w.core.BeginWave(w.nowMs, watched.Response.Survey.Plan())
	w.apply(begun.Records)
	return begun.Response
}

// expect plays a round. Each of want is a move, as "foo-0 [1 2 4]", or a cancellation, as "foo-0 stays: why".
func (w *replacingWorld) expect(afterMs int64, want ...string) {
	var got []string
	for _, r := range w.round(afterMs) {
		if r.To == nil {
			got = append(got, fmt.Sprintf("%v stays: %s", r.TopicPartition, r.Why))
		} else {
			got = append(got, fmt.Sprint(r.TopicPartition, " ", r.To))
		}
	}
	if !slices.Equal(got, want) {
		w.t.Fatalf("at %d ms the controller does %q, want %q", w.nowMs, got, want)
	}
}

func (w *replacingWorld) expectStatus(part string) {
	all := w.core.ReplacementStatus(w.nowMs)
	if !slices.ContainsFunc(all, func(s replacing.Status) bool { return strings.Contains(s.Sentence(), part) }) {
		w.t.Fatalf("the status is %+v, want %q", all, part)
	}
}

func (w *replacingWorld) expectReplicas(partition int, want ...int32) {
	if p := w.partitions()[partition]; !slices.Equal(p.Replicas, want) || p.Reassigning() {
		w.t.Fatalf("partition %d is %+v, want it settled on %v", partition, p, want)
	}
}

// catchUp lets all replicas of a partition that run join its ISR.
func (w *replacingWorld) catchUp(partition int) {
	p := w.partitions()[partition]
	running := slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return !w.core.isActive(id) })
	if p.Leader >= 0 {
		w.do("alter-partition id=%d\n#t1 %d isr=%s", p.Leader, partition, strings.ReplaceAll(strings.Trim(fmt.Sprint(running), "[]"), " ", ","))
	}
}

func TestADeadBrokerIsReplacedAfterItsTime(t *testing.T) {
	w := newReplacingWorld(t, "aaaa", "1/2/3,3/1/2,1/2/4")
	w.kill(3)
	w.expect(replaceAfterMs - 1000)
	w.expectStatus("unless broker 3 returns within 1 s, other brokers take over its 2 replicas")
	w.expect(1000, "foo-0 [1 2 4]", "foo-1 [4 1 2]")
	w.expectStatus("broker 3 is being replaced: it has 2 replicas left, with 2 moves under way")
	w.catchUp(0)
	w.catchUp(1)
	w.expectReplicas(0, 1, 2, 4)
	w.expect(1000)
	w.expectStatus("broker 3 has no replicas left")
	w.do("create\nlater assign=1/2/3")
	w.expect(1000)
	w.expectStatus("later/0: its leader has not told its size")
}

func TestAMirrorIsReplacedOnlyOntoABrokerThatCanRunIt(t *testing.T) {
	old := []string{"old"}
	for _, c := range []struct {
		name    string
		lacking map[int32][]string
		want    []string
	}{
		{"one of two free brokers can", map[int32][]string{4: old}, []string{"foo-0 [1 2 5]"}},
		{"no free broker can", map[int32][]string{4: old, 5: old}, nil},
		{"no broker can, so a move does no harm", map[int32][]string{1: old, 2: old, 4: old, 5: old}, []string{"foo-0 [1 2 4]"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newReplacingWorld(t, "aaaaa", "1/2/3")
			w.do("features\ntidemark.version 2")
			w.do("incremental\ntopic/foo mirror.source=old mirror.source.id=old:AAAAAAAAAAAAAAAAAAAAAg mirror.state=following")
			w.lacksSources = c.lacking
			w.kill(3)
			w.expect(replaceAfterMs, c.want...)
			if c.want == nil {
				w.expectStatus("client file")
			}
		})
	}
}

func TestNoBrokerIsReplacedWhileTheSettingIsOff(t *testing.T) {
	w := newReplacingWorld(t, "aaaa", "1/2/3")
	w.kill(3)
	w.do("incremental\nbroker/ broker.replace.after.ms-")
	w.expect(1000 * replaceAfterMs)
	if all := w.core.ReplacementStatus(w.nowMs); all != nil {
		t.Errorf("the status is %+v", all)
	}
	for change, want := range map[string]string{"broker/ %s=30": "at least 1000 milliseconds", "broker/3 %s=5000": "belongs to the whole cluster"} {
		if got := w.do("incremental\n"+change, "broker.replace.after.ms"); !strings.Contains(got, want) {
			t.Errorf("%s: %s", change, got)
		}
	}
}

func TestAReplacementKeepsRacksFillLimitsAndCordons(t *testing.T) {
	w := newReplacingWorld(t, "abcacc", "1/2/3")
	w.usedPercent[5] = 84
	w.do("incremental\nbroker/6 cordoned.log.dirs=*\nbroker/2 cordoned.log.dirs=*")
	w.kill(3)
	w.expect(replaceAfterMs)
	w.expectStatus("it would lie in 2 racks instead of 3")
	w.usedPercent[5] = 83
	w.expect(1000, "foo-0 [1 2 5]") // the cordoned broker 2 keeps what it has

	w.usedPercent[5] = 90
	w.expect(1000, "foo-0 stays: the disk of broker 5 fills up")
	w.usedPercent[5] = 50
	w.expect(1000)
	w.expect(replaceAfterMs, "foo-0 [1 2 5]")
}

func TestAWaveIsPlannedOnlyFromReportsAfterTheLastOne(t *testing.T) {
	w := newReplacingWorld(t, "aaaa", "1/2/3,1/2/3")
	w.do("incremental\nbroker/ replication.move.rate=1000")
	w.kill(3)
	w.expect(replaceAfterMs, "foo-0 [1 2 4]")
	w.report()
	w.catchUp(0)
	if w.core.WatchDeadBrokers(w.nowMs).Response.Survey != nil {
		t.Fatal("a wave is planned from the room that there was during the last one")
	}
	w.expect(1000, "foo-1 [1 2 4]")
}

func TestOnlyAMinorityIsReplaced(t *testing.T) {
	w := newReplacingWorld(t, "aaaa", "1/3")
	w.kill(3, 4)
	w.expect(10 * replaceAfterMs)
	w.expectStatus("2 of 4 brokers are down")
	w.do("heartbeat id=4")
	w.expect(1000) // broker 3 may be about to start too
	w.expect(replaceAfterMs, "foo-0 [1 2]")
}

func TestNoBrokerIsReplacedDuringARoll(t *testing.T) {
	w := newReplacingWorld(t, "aaaaa", "1/2/3")
	w.kill(3)
	w.expect(replaceAfterMs - 1000)
	w.do("stop id=5")
	w.do("stop do=release id=5") // between two rounds
	w.expect(1000)

	w.do("stop id=3 ms=600000")
	w.expect(5 * replaceAfterMs)
	w.expectStatus("ann has the stop lease of node 3")
	w.expect(5 * replaceAfterMs)

	w.silent = 5
	w.expect(replaceAfterMs)
	w.expectStatus("broker 5 has not told how full its disks are; it may run an older release")
	w.silent = 0
	w.expect(1000, "foo-0 [1 2 4]")
}

func TestAPlanIsDroppedIfTheClusterHasChangedSince(t *testing.T) {
	for _, change := range []string{
		"heartbeat id=3", "stop id=5", "reassign to=3,2,1", "delete\nfoo", "heartbeat id=4 want-fence", "heartbeat id=1 want-fence",
		"incremental\nbroker/4 cordoned.log.dirs=*", "incremental\nbroker/ broker.replace.after.ms=0",
	} {
		w := newReplacingWorld(t, "aaaaa", "1/2/3")
		w.kill(3)
		w.nowMs += replaceAfterMs
		w.report()
		wave := w.core.WatchDeadBrokers(w.nowMs).Response.Survey.Plan()
		w.do("%s", change)
		if r := w.core.BeginWave(w.nowMs, wave); len(wave.moves) != 1 || len(r.Records) > 0 {
			t.Errorf("after %q, the plan %+v begins %+v", change, wave.moves, r.Response)
		}
	}
}

func TestABrokerThatReturnsKeepsWhatHasNotMoved(t *testing.T) {
	w := newReplacingWorld(t, "aaaa", "1/2/3,1/2/3")
	w.kill(3)
	w.expect(replaceAfterMs, "foo-0 [1 2 4]", "foo-1 [1 2 4]")
	w.catchUp(0)
	w.do("heartbeat id=3")
	w.expect(1000, "foo-1 stays: broker 3 is back")
	w.expectReplicas(1, 1, 2, 3)
	w.kill(3)
	w.expect(replaceAfterMs - 1)
}

func TestTheOnlyCompleteCopyStaysOnItsDeadBroker(t *testing.T) {
	w := newReplacingWorld(t, "aaaa", "3/1,1/3")
	w.do("alter-partition id=3\n#t1 0 isr=3")
	w.incomplete = map[string][]int32{"foo": {1}}
	w.kill(3)
	w.expect(replaceAfterMs)
	w.expectStatus("2 partitions cannot move, first foo/0: it has no leader to copy from")

	w.incomplete = nil
	w.expect(1000, "foo-1 [1 2]")
	w.incomplete = map[string][]int32{"foo": {1}} // the copy has met the damage
	w.expect(1000, "foo-1 stays: its leader lacks records")
	w.do("heartbeat id=3")
	w.expectReplicas(0, 3, 1)
	w.expectReplicas(1, 1, 3)
}

func TestAPersonsReassignmentComesFirst(t *testing.T) {
	w := newReplacingWorld(t, "aaaaa", "1/2/3,1/2/4,1/3/4")
	w.kill(3)
	w.do("reassign partition=1 to=1,2,3") // it waits for the dead broker, and holds nothing up
	w.do("reassign partition=2 to=1,5,4")
	w.expect(replaceAfterMs)
	w.catchUp(2)
	w.expect(1000, "foo-0 [1 2 5]")

	w.do("reassign partition=0")
	w.expect(1000)
	w.expect(replaceAfterMs - 1000)
	w.do("reassign partition=0 to=1,2,4")
	w.do("heartbeat id=3")
	w.expect(1000)
	if p := w.partitions(); !p[0].Reassigning() || !p[1].Reassigning() {
		t.Errorf("the person's moves have become %+v and %+v", p[0], p[1])
	}
}

func TestANewControllerGoesOnWhenTheNewBrokerDiesToo(t *testing.T) {
	w := newReplacingWorld(t, "aaaaa", "1/2/3")
	w.kill(3)
	w.expect(replaceAfterMs, "foo-0 [1 2 4]")
	w.do("new-controller")
	w.kill(4)
	w.expect(10_000) // in which it would hear of leases
	w.expect(replaceAfterMs, "foo-0 stays: broker 4, which was to get the replica, is dead")
	w.expect(1000, "foo-0 [1 2 5]")
}

// TestReplacingNeverWeakensAPartition mixes rounds with deaths, returns, copies, leases and new controllers.
func TestReplacingNeverWeakensAPartition(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		racks := rapid.SampledFrom([]string{"aaaaa", "abcab", "aabbcc", "abcdefg"}).Draw(t, "racks")
		w := newReplacingWorld(t, racks, "1/2/3,2/3/4,5/4/1,3/1/5")
		for range 60 {
			id := rapid.Int32Range(1, int32(len(racks))).Draw(t, "broker")
			switch rapid.IntRange(0, 11).Draw(t, "step") {
			case 0, 1:
				w.apply(w.core.BrokerGone(id, w.epoch(id)).Records)
			case 2:
				w.do("heartbeat id=%d", id)
			case 3, 4:
				w.catchUp(int(id) % 4)
			case 5:
				w.usedPercent[id] = rapid.SampledFrom([]int64{0, 84, 95}).Draw(t, "used")
			case 6:
				w.do("%s", rapid.SampledFrom([]string{"new-controller", "stop id=1", "reassign", "reassign to=2,4,5"}).Draw(t, "command"))
			default:
				w.checkedRound(racks)
			}
		}
		w.checkAllAreReplaced(racks)
	})
}

func (w *replacingWorld) checkedRound(racks string) {
	rackCount := func(ids []int32) int {
		seen := map[byte]bool{}
		for _, id := range ids {
			seen[racks[id-1]] = true
		}
		return len(seen)
	}
	before := slices.Clone(w.partitions())
	for _, r := range w.round(replaceAfterMs / 2) {
		was, is := before[r.Partition], w.partitions()[r.Partition]
		if is.Leader != was.Leader || !slices.Equal(is.ISR, was.ISR) || !slices.Equal(is.ELR, was.ELR) || replicationFactor(is) != 3 {
			w.t.Fatalf("%+v has made %+v of %+v", r, is, was)
		}
		if r.To == nil {
			continue
		}
		down := 0
		for id := range int32(len(racks)) {
			if !w.core.isActive(id + 1) {
				down++
			}
		}
		from, to := is.RemovingReplicas, is.AddingReplicas
		if len(from) != 1 || len(to) != 1 || w.core.isActive(from[0]) || !w.core.isActive(to[0]) || w.usedPercent[to[0]] > 0 ||
			rackCount(r.To) < rackCount(was.Replicas) || 2*down >= len(racks) {
			w.t.Fatalf("%+v has made %+v of %+v, with %d brokers down", r, is, was, down)
		}
	}
}

// checkAllAreReplaced leaves one broker dead, in a cluster that has room for its replicas.
func (w *replacingWorld) checkAllAreReplaced(racks string) {
	clear(w.usedPercent)
	for id := range len(racks) {
		w.do("heartbeat id=%d", id+1)
	}
	for i := range w.partitions() {
		w.catchUp(i)
	}
	w.kill(1)
	for range 10 {
		w.checkedRound(racks)
		for i := range w.partitions() {
			w.catchUp(i)
		}
	}
	for i, p := range w.partitions() {
		if p.HasReplica(1) || len(p.ISR) != 3 {
			w.t.Fatalf("%v is %+v: %+v", types.TopicPartition{Topic: "foo", Partition: int32(i)}, p, w.core.ReplacementStatus(w.nowMs))
		}
	}
}
