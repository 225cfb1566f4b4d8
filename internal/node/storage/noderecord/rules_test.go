package noderecord

import (
	"maps"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

func (c Contents) files() Checkpoints {
	stamp := Stamp(dirA, c.Generation)
	files := Checkpoints{Checkpoint{stamp: 0}, Checkpoint{stamp: 0}, Checkpoint{stamp: 0}}
	for tp, p := range c.Partitions.All() {
		files.RecoveryPoints[tp], files.LogStarts[tp], files.Cleaned[tp] = p.RecoveryPoint, p.LogStart, p.Cleaned
	}
	return files
}

func drawContents(t *rapid.T, generation int64) Contents {
	c := Contents{Generation: generation}
	offset := rapid.Int64Range(1, 9)
	for _, p := range rapid.SliceOfN(rapid.Int32Range(0, 3), 0, 4).Draw(t, "partitions") {
		c.Partitions.Set(types.TopicPartition{Topic: "t", Partition: p}, Partition{
			LogStart: offset.Draw(t, "start"), RecoveryPoint: offset.Draw(t, "point"), Cleaned: offset.Draw(t, "cleaned"),
		})
	}
	return c
}

func TestPropertyOneSlipNeverChangesTheOffsets(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		older, now := drawContents(t, 1), drawContents(t, 2)
		own, files := Record{Directory: dirA, Contents: now}, now.files()
		olderFiles := older.files()
		which := rapid.IntRange(0, 2).Draw(t, "file")
		file := []*Checkpoint{&files.RecoveryPoints, &files.LogStarts, &files.Cleaned}[which]
		switch rapid.SampledFrom([]string{"no record", "older record", "no file", "older file", "digit", "other disk", "other program"}).Draw(t, "slip") {
		case "no record":
			own.Contents = Contents{}
		case "older record":
			own.Contents = older
		case "no file":
			*file = nil
		case "older file":
			*file = []Checkpoint{olderFiles.RecoveryPoints, olderFiles.LogStarts, olderFiles.Cleaned}[which]
		case "digit":
			(*file)[types.TopicPartition{Topic: "t", Partition: rapid.Int32Range(0, 4).Draw(t, "row")}] = 77
		case "other disk":
			*file = Checkpoint{Stamp(dirB, 50): 0, orders0: 77}
		case "other program":
			own.Contents = older
			for _, rows := range []Checkpoint{files.RecoveryPoints, files.LogStarts, files.Cleaned} {
				delete(rows, Stamp(dirA, now.Generation))
			}
		}
		got := maps.Collect(Reconcile(own, files).Partitions.All())
		maps.DeleteFunc(got, func(_ types.TopicPartition, p Partition) bool { return p == Partition{} })
		if diff := cmp.Diff(maps.Collect(now.Partitions.All()), got); diff != "" {
			t.Fatal(diff)
		}
	})
}

func TestLogStartsWithoutAStampOnlyRaise(t *testing.T) {
	own := example()
	for checkpointed, want := range map[int64]int64{0: 40, 60: 60} {
		files := own.Contents.files()
		files.LogStarts = Checkpoint{orders0: checkpointed}
		if got := Reconcile(own, files).Partitions.Get(orders0); got != (Partition{TopicID: topicX, LogStart: want, RecoveryPoint: 100}) {
			t.Errorf("with %d in the file: %+v", checkpointed, got)
		}
	}
}

// A broker starts again and again, and each start may end at any step or lack the room to write. Only a disk from
// before a whole run counts as an old copy.
func TestPropertyOnlyAMissedRunMakesAnOldCopy(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var drawn byte
		random := func() types.UUID {
			drawn++
			return types.UUID{0: drawn, 8: drawn}
		}
		disk, last := Node{BrokerEpoch: NoBrokerEpoch}, Registration{BrokerEpoch: NoBrokerEpoch}
		for epoch := range int64(12) {
			if rapid.IntRange(0, 4).Draw(t, "program") == 0 {
				last = Registration{random(), epoch}
				continue
			}
			before, memory := disk, disk
			if memory.Registering.IsZero() {
				memory.Registering = random()
			}
			room := rapid.Bool().Draw(t, "room")
			if room {
				disk = memory
			}
			starting := Registration{Incarnation(memory.Registering, random(), room), memory.BrokerEpoch}
			if IsOldCopy(starting, last) {
				t.Fatalf("the disk counts as an old copy in epoch %d", epoch)
			}
			steps := rapid.IntRange(0, 2).Draw(t, "steps")
			if steps > 0 {
				last = Registration{starting.Incarnation, epoch}
			}
			if steps > 1 {
				disk = Node{BrokerEpoch: epoch}
			}
			restored := Registration{Incarnation(random(), random(), true), before.BrokerEpoch}
			if steps > 0 && room && before.BrokerEpoch != NoBrokerEpoch && !IsOldCopy(restored, last) {
				t.Fatalf("a copy from before epoch %d is trusted", epoch)
			}
		}
	})
}

func TestOnlyADirectoryThatTakesThePlaceOfAMissingOneIsRefused(t *testing.T) {
	recorded := Node{ClusterID: "c", Revision: 2, Directories: []Directory{{dirA, "/a", 5, false}, {dirB, "/b", 7, false}}}
	earlier := Node{ClusterID: "c", Revision: 1, Directories: []Directory{{dirA, "/a", 1, false}, {dirC, "/b", 1, false}}}
	at := func(path string, id types.UUID, copyOf types.UUID, n Node) Found {
		return Found{Path: path, ID: id, ClusterID: "c", Copy: &Record{Directory: copyOf, Node: n}}
	}
	a, b := at("/a", dirA, dirA, recorded), at("/b", dirB, dirB, recorded)
	kept, usedByOther := a, a
	kept.Writer = RecordKeeper
	usedByOther.Writer = OtherProgram
	usedC := at("/c", dirC, dirC, earlier)
	usedC.HasPartitions = true
	for name, c := range map[string]struct {
		found   []Found
		refusal string
		after   []Directory
	}{
		"the same":     {found: []Found{a, b}, after: recorded.Directories},
		"swapped":      {found: []Found{at("/a", dirB, dirB, recorded), at("/b", dirA, dirA, recorded)}, after: []Directory{{dirB, "/a", 7, false}, {dirA, "/b", 5, false}}},
		"taken away":   {found: []Found{a}, after: recorded.Directories},
		"added again":  {found: []Found{a, b, at("/c", dirC, dirC, earlier)}, after: []Directory{{dirA, "/a", 5, false}, {dirB, "/b", 7, false}, {dirC, "/c", 0, false}}},
		"failed":       {found: []Found{a, {Path: "/b", Unreadable: true}}, after: recorded.Directories},
		"formatted":    {found: []Found{a, {Path: "/b", ID: dirB, New: true}}, after: []Directory{{dirA, "/a", 5, false}, {dirB, "/b", 0, false}}},
		"by Kafka":     {found: []Found{a, {Path: "/b", ID: dirC, HasPartitions: true}}, after: []Directory{{dirA, "/a", 5, false}, {dirC, "/b", 0, false}}},
		"hidden":       {found: []Found{at("/b", dirC, dirC, earlier), a}, refusal: "mount that disk"},
		"never used":   {found: []Found{a, {Path: "/b", ID: dirC}}, refusal: "mount that disk"},
		"id changed":   {found: []Found{at("/b", dirC, dirB, recorded)}, refusal: "restore meta.properties"},
		"id removed":   {found: []Found{at("/b", types.UUID{}, dirB, recorded)}, refusal: "restore meta.properties"},
		"other owners": {found: []Found{{Path: "/a", ID: dirA, ClusterID: "d", Copy: a.Copy}}, refusal: "was written for cluster.id=c"},

		"hidden at another path":     {found: []Found{a, {Path: "/c", ID: dirC}}, refusal: "mount that disk"},
		"id changed at another path": {found: []Found{at("/c", dirC, dirB, recorded)}, refusal: "restore meta.properties"},
		"exchanged for an earlier":   {found: []Found{a, usedC}, after: []Directory{{dirA, "/a", 5, false}, {dirC, "/c", 0, false}, {dirB, "/b", 7, false}}},
		"added beside a failed one": {
			found: []Found{a, {Path: "/b", Unreadable: true}, {Path: "/c", ID: dirC}}, after: []Directory{{dirA, "/a", 5, false}, {dirB, "/b", 7, false}, {dirC, "/c", 0, false}},
		},
		"replaced under an older release": {found: []Found{usedByOther, {Path: "/b", ID: dirC}}, after: []Directory{{dirA, "/a", 5, false}, {dirC, "/b", 0, false}}},
		"hidden since an older release":   {found: []Found{kept, {Path: "/b", ID: dirC, HasPartitions: true}}, refusal: "mount that disk"},
	} {
		n := Merge(c.found)
		err := CheckDirectories(n, c.found)
		if (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%s: %v", name, err)
		}
		if err != nil {
			continue
		}
		n, _, _ = WithDirectories(n, c.found)
		if diff := cmp.Diff(c.after, n.Directories); diff != "" || (n.Revision == recorded.Revision) != cmp.Equal(c.after, recorded.Directories) {
			t.Errorf("%s: revision %d\n%s", name, n.Revision, diff)
		}
	}
}

func TestAnOutdatedCopyHasNoBrokerEpoch(t *testing.T) {
	f := Found{Copy: &Record{Node: Node{BrokerEpoch: 5}}, StoppedEpoch: NoBrokerEpoch}
	for outdated, want := range map[bool]int64{false: 5, true: NoBrokerEpoch} {
		f.CopyOutdated = outdated
		if got := Merge([]Found{f}).BrokerEpoch; got != want {
			t.Errorf("outdated %v: epoch %d", outdated, got)
		}
	}
}

func TestEachLogThatContradictsTheRecordGetsItsVerdict(t *testing.T) {
	listing := func(point int64, id types.UUID, retired bool) Listing {
		l := Listing{Retired: map[types.TopicPartition]bool{orders0: retired}}
		if point >= 0 {
			l.Recorded.Set(orders0, Partition{TopicID: topicX, RecoveryPoint: point})
		}
		if !id.IsZero() {
			l.InService = map[types.TopicPartition]types.UUID{orders0: id}
		}
		return l
	}
	var none types.UUID
	for name, c := range map[string]struct {
		a, b Listing
		want []Verdict
	}{
		"there":               {a: listing(9, topicX, false)},
		"deleted":             {a: listing(9, none, true)},
		"new and gone":        {a: listing(0, none, false)},
		"made anew":           {a: listing(0, topicY, false)},
		"moved by the broker": {a: listing(9, none, false), b: listing(9, topicX, false)},
		"gone":                {a: listing(9, none, false), want: []Verdict{Missing}},
		"only journaled":      {a: Listing{Journaled: map[types.TopicPartition]bool{orders0: true}}, want: []Verdict{Missing}},
		"of another topic":    {a: listing(9, topicY, false), want: []Verdict{OtherTopic}},
		"moved by hand":       {a: listing(9, none, false), b: listing(-1, topicX, false), want: []Verdict{Moved}},
		"moved to its copy":   {a: listing(9, none, false), b: listing(4, topicX, true), want: []Verdict{Moved}},
		"moved or deleted":    {a: listing(9, none, true), b: listing(-1, topicX, false), want: []Verdict{MaybeMoved}},
		"switched":            {a: listing(9, none, true), b: listing(4, topicX, false)},
		"deleted, made anew":  {a: listing(9, none, true), b: listing(-1, topicY, false)},
		"begun again":         {a: listing(9, none, false), b: listing(4, topicX, false), want: []Verdict{Replaced}},
		"another elsewhere":   {a: listing(9, none, false), b: listing(-1, topicY, false), want: []Verdict{Replaced}},
	} {
		var got []Verdict
		for _, f := range CompareLogs([]Listing{c.a, c.b}) {
			got = append(got, f.Verdict)
		}
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
	}
}

func TestADirectoryIsLeftOutUntilItIsBack(t *testing.T) {
	written := example()
	written.Node.LeaveOut(dirB)
	read, err := Decode(Encode(written))
	if err != nil {
		t.Fatal(err)
	}
	a := Found{Path: read.Node.Directories[0].Path, ID: dirA}
	b := Found{Path: read.Node.Directories[1].Path, ID: dirB}
	without, _, _ := WithDirectories(read.Node, []Found{a})
	back, _, _ := WithDirectories(without, []Found{a, b})
	if !without.Directories[1].LeftOut || back.Directories[1].LeftOut || back.Revision <= without.Revision {
		t.Errorf("without it, the node is %+v, and with it %+v", without, back)
	}
}

func TestOnlyTheNewestCopiesSayWhetherTheNodeWasSecured(t *testing.T) {
	copyOf := func(revision int64, secured bool) Found {
		r, err := Decode(Encode(Record{Node: Node{Revision: revision, Secured: secured, EnforcedACLs: secured}}))
		if err != nil {
			t.Fatal(err)
		}
		return Found{Copy: &r}
	}
	if n := Merge([]Found{copyOf(1, false), copyOf(1, true), {New: true}}); !n.Secured || !n.EnforcedACLs {
		t.Error("a new disk, or a copy that knows less, makes the node forget")
	}
	if n := Merge([]Found{copyOf(1, true), copyOf(2, false)}); n.Secured || n.EnforcedACLs {
		t.Error("a copy from before the node was opened counts")
	}
}
