package store

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/extension/history"
)

var small = Shelf{Name: "small", MaxBytes: 2000}

// tearing writes only the start of each append while room is not negative.
type tearing struct {
	Dir
	room int
}

func (f *tearing) Append(name string, data []byte, durable bool) error {
	if f.room < 0 {
		return f.Dir.Append(name, data, durable)
	}
	f.Dir.Append(name, data[:min(f.room, len(data))], durable)
	return errors.New("full")
}

func TestPropertyEachEntryIsReadOnceOrLiesInAGap(t *testing.T) {
	newDir := t.TempDir
	rapid.Check(t, func(t *rapid.T) {
		files := &tearing{Dir(newDir()), -1}
		s := New(files)
		nowMs := int64(0)
		t.Repeat(map[string]func(*rapid.T){
			"append": func(t *rapid.T) {
				for range rapid.IntRange(1, 8).Draw(t, "entries") {
					nowMs++
					s.Append(small, nowMs, bytes.Repeat([]byte("x"), rapid.IntRange(1, 150).Draw(t, "size")))
				}
			},
			"flush": func(*rapid.T) { s.Flush() },
			"fail": func(t *rapid.T) {
				files.room = rapid.IntRange(0, 200).Draw(t, "room")
				s.Flush()
				files.room = -1
			},
			"restart": func(*rapid.T) {
				s.Flush()
				s = New(files)
			},
			"": func(t *rapid.T) {
				var read []int64
				gaps := s.Scan(small, func(atMs int64, _ []byte) bool {
					read = append(read, atMs)
					return true
				})
				for ms := int64(1); ms <= nowMs; ms++ {
					if len(read) > 0 && read[0] == ms {
						read = read[1:]
					} else if !slices.ContainsFunc(gaps, func(g history.Gap) bool { return g.FromMs <= ms && ms <= g.ToMs }) {
						t.Fatalf("%d is not in %v or %v", ms, read, gaps)
					}
				}
				total := int64(0)
				names, _ := files.List()
				for _, name := range names {
					size, _ := files.Size(name)
					total += size
				}
				if len(read) > 0 || total > small.MaxBytes {
					t.Fatalf("%v are out of order, and the files have %d bytes", read, total)
				}
			},
		})
	})
}

func TestDamageCostsOnlyTheLinesThatItHits(t *testing.T) {
	const name, one, two = "history-small.0", "\n75d923d9 1 a", "\nee96cc3a 2 b"
	for what, c := range map[string]struct{ file, want string }{
		"none":           {one + two, "a b c"},
		"a flipped bit":  {one + strings.Replace(two, " b", " f", 1), "a c gap 1-3"},
		"a cut":          {one + two[:5], "a c gap 1-3"},
		"a lost line":    {one, "a c gap 1-3"},
		"zeros":          {one + strings.Repeat("\x00", len(two)), "a c gap 1-3"},
		"an emptied one": {"", "c gap 0-3"},
	} {
		files := Dir(t.TempDir())
		s := New(files)
		s.Append(small, 1, []byte("a"))
		s.Append(small, 2, []byte("b"))
		s.Flush()
		if data, err := os.ReadFile(files.path(name)); string(data) != one+two {
			t.Fatalf("the format has changed: %q, %v", data, err)
		}
		os.WriteFile(files.path(name), []byte(c.file), 0o600)
		s.Append(small, 3, []byte("c"))
		s.Flush()
		var got []string
		gaps := New(files).Scan(small, func(_ int64, payload []byte) bool {
			got = append(got, string(payload))
			return true
		})
		for _, g := range gaps {
			got = append(got, fmt.Sprintf("gap %d-%d", g.FromMs, g.ToMs))
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %q, want %q", what, got, c.want)
		}
	}
}

func TestAStormPushesOutNoLoss(t *testing.T) {
	dir := Dir(t.TempDir())
	s := New(dir)
	loss := history.Event{AtMs: 1, Kind: history.Lost}
	s.Note(loss)
	for ms := range int64(50) {
		s.Note(history.Event{AtMs: 2 + ms, Kind: history.Rebalanced, Group: "restless", Text: strings.Repeat("x", 200_000)})
		if err := s.Flush(); err != nil {
			t.Fatal(err)
		}
	}
	want := history.Answer{
		NowMs: 99, SinceMs: 1, Events: []history.Event{loss}, Gaps: []history.Gap{{FromMs: 1, ToMs: 12, Of: "groups", Why: whyPushedOut}},
	}
	if d := cmp.Diff(want, New(dir).Events(&history.Query{Events: true, Group: "quiet"}, 99)); d != "" {
		t.Error(d)
	}
}

func TestABriefAnswerHasAllOfThreeFailoversOfTenThousandPartitions(t *testing.T) {
	s := New(Dir(t.TempDir()))
	for ms := range int64(3) {
		failover := history.Event{AtMs: 1 + ms, Kind: history.LeadersChanged, Key: fmt.Sprint(ms), Topics: []history.Topic{{Name: "t"}}}
		for i := range int32(10_000) {
			state := &history.State{Leader: i%3 - 1, ISR: []int32{1, 2}, FormerISR: []int32{1, 2, 3}}
			failover.Topics[0].Partitions = append(failover.Topics[0].Partitions, history.Partition{Index: i, State: state, Logs: make([]history.Log, 1)})
		}
		s.Note(failover)
		s.Flush()
	}
	a := s.Events(&history.Query{Events: true, Brief: true}, 9)
	events := history.Merge(a.Events)
	if len(a.Gaps) > 0 || len(events) != 3 || events[0].Partitions() != 10_000 {
		t.Fatalf("%d events, and the gaps %v", len(events), a.Gaps)
	}
	for i, p := range events[0].Topics[0].Partitions[:6] {
		if isNews := i < 3 || i%3 == 0; isNews != (p.State != nil) { // a new leader, or none
			t.Errorf("partition %d has the state %v", i, p.State)
		}
	}
}

func TestABriefAnswerHasAllRestartsOfALargeNodeThatItsShelfHolds(t *testing.T) {
	const restarts = 4
	s := New(Dir(t.TempDir()))
	for i := range int32(2 * restarts) {
		state := &history.State{Leader: i%2*2 - 1, FormerLeader: 1 - i%2*2, ISR: []int32{1}, FormerISR: []int32{1}, Reason: history.ForShutdown}
		e := history.Event{AtMs: 1 + int64(i), Kind: history.LeadersChanged, Key: fmt.Sprint(i)}
		for topic := range 1000 {
			e.Topics = append(e.Topics, history.Topic{Name: fmt.Sprint("t", topic)})
			for p := range int32(10) {
				e.Topics[topic].Partitions = append(e.Topics[topic].Partitions, history.Partition{Index: p, State: state, Logs: make([]history.Log, 1)})
			}
		}
		s.Note(e)
		s.Flush()
	}
	a := s.Events(&history.Query{Events: true, Brief: true}, 99)
	if events := history.Merge(a.Events); len(a.Gaps) > 0 || len(events) != 2*restarts {
		t.Errorf("%d events, and the gaps %v", len(events), a.Gaps)
	}
}

func FuzzFile(f *testing.F) {
	f.Add(entry{1, []byte(`{"kind":"lost","topics":[{"name":"t"}]}`)}.appendTo(nil))
	f.Fuzz(func(t *testing.T, data []byte) {
		files := Dir(t.TempDir())
		files.Append("history-losses.0", data, false)
		s := New(files)
		s.Note(history.Event{AtMs: 5, Kind: history.Lost, Text: "new"})
		s.Flush()
		if events := s.Events(&history.Query{Events: true}, 9).Events; len(events) == 0 || events[len(events)-1].Text != "new" {
			t.Errorf("a new event is not read: %v", events)
		}
	})
}

func TestDamageAtTheEndOfAQuietShelfIsNoGapForEver(t *testing.T) {
	files := Dir(t.TempDir())
	s := New(files)
	s.Note(history.Event{AtMs: 1, Kind: history.TopicCreated})
	s.Flush()
	files.Append("history-changes.0", []byte("\n75d9"), false)
	s = New(files)
	if a := s.Events(&history.Query{Events: true}, 10); len(a.Gaps) != 1 {
		t.Errorf("a torn line leaves the gaps %v", a.Gaps)
	}
	s.Flush()
	if a := New(files).Events(&history.Query{Events: true, FromMs: 11}, 99); len(a.Gaps) > 0 {
		t.Errorf("the time after it has the gaps %v", a.Gaps)
	}
}
