package replay

import (
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/types"
)

func TestJudge(t *testing.T) {
	const hour, taken = 3_600_000, 1_000_000_000
	at := boundary.At
	point := boundary.Point{Topic: "orders", TopicID: types.UUID{1}, Next: at(90), LeaderEpoch: 7}
	for name, c := range map[string]struct {
		change func(*boundary.Point, *Log)
		want   Word
		n      Offset
		left   Offset
	}{
		"everything is there":      {func(*boundary.Point, *Log) {}, Whole, Offset{}, at(70 * hour)},
		"kept for ever":            {func(_ *boundary.Point, l *Log) { l.RetentionMs = at(-1) }, Whole, Offset{}, Offset{}},
		"nothing came since":       {func(_ *boundary.Point, l *Log) { l.End, l.RecordMs = at(90), Offset{} }, Whole, Offset{}, Offset{}},
		"retention was faster":     {func(_ *boundary.Point, l *Log) { l.Start = at(120) }, Gone, at(30), Offset{}},
		"deleted and made again":   {func(_ *boundary.Point, l *Log) { l.TopicID = types.UUID{2} }, OtherTopic, Offset{}, Offset{}},
		"cut by an election":       {func(_ *boundary.Point, l *Log) { l.EpochEnd = at(88) }, Replaced, at(2), Offset{}},
		"cut, and nothing written": {func(_ *boundary.Point, l *Log) { l.End = at(89) }, BeyondEnd, at(1), Offset{}},
		"cut, and expired since":   {func(_ *boundary.Point, l *Log) { l.EpochEnd, l.Start = at(88), at(100) }, Gone, at(10), Offset{}},
		"epochs not read":          {func(_ *boundary.Point, l *Log) { l.EpochEnd = Offset{} }, Unknown, Offset{}, Offset{}},
		"end not read":             {func(_ *boundary.Point, l *Log) { l.End = Offset{} }, Unknown, Offset{}, Offset{}},
		"settings not read":        {func(_ *boundary.Point, l *Log) { l.Cleanup = "" }, Unknown, Offset{}, Offset{}},
		"position not known":       {func(p *boundary.Point, _ *Log) { p.Next = Offset{} }, Unknown, Offset{}, Offset{}},
		"compacted, soon enough":   {func(_ *boundary.Point, l *Log) { l.Cleanup = "compact" }, LatestOnly, Offset{}, at(22 * hour)},
		"compacted and retained":   {func(_ *boundary.Point, l *Log) { l.Cleanup, l.RetentionMs = "compact,delete", at(3*hour) }, LatestOnly, Offset{}, at(hour)},
		"compacted, too late": {func(_ *boundary.Point, l *Log) {
			l.Cleanup, l.DeleteRetentionMs = "compact", at(hour)
		}, DeletesMissing, Offset{}, Offset{}},
	} {
		p := point
		l := Log{
			TopicID: types.UUID{1}, Start: at(0), End: at(200), EpochEnd: at(200), RecordMs: at(taken),
			Cleanup: "delete", RetentionMs: at(72 * hour), DeleteRetentionMs: at(24 * hour),
		}
		c.change(&p, &l)
		v := Judge(p, taken, l, taken+2*hour)
		if v.Word != c.want || v.N != c.n || v.LeftMs != c.left || v.Word == Unknown && v.Problem == "" {
			t.Errorf("%s: %+v, want %s %v, %v left", name, v, c.want, c.n, c.left)
		}
	}
}

func TestSavedPositionIsReadBack(t *testing.T) {
	dir := t.TempDir()
	snapshot, err := Identify(testkit.WriteFile(t, "cache.db", []byte("abc")))
	if err != nil || snapshot.SHA256 != "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad" {
		t.Fatalf("%+v %v", snapshot, err)
	}
	path := filepath.Join(dir, "cache.position")
	want := Saved{Format: Format, Of: "the end", Snapshot: snapshot, Boundary: boundary.Boundary{AtMs: 5, Points: []boundary.Point{
		{Topic: "orders", TopicID: types.UUID{1}, Partition: 0, Next: boundary.At(3), LeaderEpoch: 2}, {Topic: "orders", Partition: 1, LeaderEpoch: -1},
	}}}
	for range 2 { // the second one replaces the first
		if err := Save(path, want); err != nil {
			t.Fatal(err)
		}
	}
	got, err := Load(path)
	if diff := cmp.Diff(want, got, cmp.AllowUnexported(boundary.Offset{})); err != nil || diff != "" {
		t.Fatalf("%v\n%s", err, diff)
	}
	if left, _ := filepath.Glob(filepath.Join(dir, "*.tmp")); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
	if _, err := Load(testkit.WriteFile(t, "other", []byte("{}"))); err == nil {
		t.Error("another file was taken for a position")
	}
}
