package lineage

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

var first, second, third = types.UUID{15: 1}, types.UUID{15: 2}, types.UUID{15: 3}

const golden = "AAAAAAAAAAAAAAAAAAAAAw;AAAAAAAAAAAAAAAAAAAAAg:120,40-95,7;AAAAAAAAAAAAAAAAAAAAAQ:100,30-30"

func TestTheValueOfATopicThatWasMovedAndThenRestored(t *testing.T) {
	parent := Predecessor{ID: second, Partitions: []Shared{{End: 120}, {End: 95, GapEnd: 40}, {End: 7}}}
	l := Continuing(third, parent, []Predecessor{
		{ID: third, Partitions: []Shared{{End: 5}}},
		{ID: first, Partitions: []Shared{{End: 100}, {End: 30}}},
	})
	if l.String() != golden {
		t.Errorf("got %s, want %s", l, golden)
	}
	parsed, err := Parse(golden)
	if diff := cmp.Diff(l, parsed); err != nil || diff != "" {
		t.Errorf("%v %s", err, diff)
	}
}

func TestMalformedValuesAreRefused(t *testing.T) {
	owner, earlier := third.String(), ";"+second.String()
	for _, text := range []string{
		owner, owner + ";", owner + earlier, owner + earlier + ":", owner + earlier + ":-1", owner + earlier + ":5-4",
		owner + earlier + ":1,,2", owner + earlier + ":9223372036854775808", owner + earlier + ":1" + earlier + ":2",
		"orders" + earlier + ":1", types.UUID{}.String() + earlier + ":1", owner + earlier + ":1" + strings.Repeat(",1", MaxBytes/2),
	} {
		if l, err := Parse(text); err == nil {
			t.Errorf("%.80q was read as %.80s", text, l)
		}
	}
}

func TestTheOldestPredecessorsGoWhenTheValueIsTooLong(t *testing.T) {
	wide := func(id types.UUID, partitions int) Predecessor {
		return Predecessor{ID: id, Partitions: make([]Shared, partitions)}
	}
	for partitions, want := range map[int]int{5000: 2, 10_000: 1, 20_000: 0} {
		l := Continuing(third, wide(second, partitions), []Predecessor{wide(first, partitions)})
		if len(l.Predecessors) != want || want > 0 && l.Predecessors[0].ID != second {
			t.Errorf("with %d partitions it has %d predecessors, want %d", partitions, len(l.Predecessors), want)
		}
	}
}

func TestATopicHasNoMoreOfAnOlderTopicThanOfThoseInBetween(t *testing.T) {
	shared := rapid.Custom(func(t *rapid.T) Shared {
		end := rapid.Int64Range(0, 20).Draw(t, "end")
		return Shared{End: end, GapEnd: rapid.Int64Range(0, end).Draw(t, "gap")}
	})
	rapid.Check(t, func(t *rapid.T) {
		parent := Predecessor{ID: second, Partitions: rapid.SliceOfN(shared, 1, 3).Draw(t, "parent")}
		older := Predecessor{ID: first, Partitions: rapid.SliceOfN(shared, 1, 3).Draw(t, "older")}
		l, err := Parse(Continuing(third, parent, []Predecessor{older}).String())
		if err != nil {
			t.Fatal(err)
		}
		partition := rapid.Int32Range(0, 3).Draw(t, "partition")
		offset := rapid.Int64Range(0, 20).Draw(t, "offset")
		has := func(p Predecessor) bool {
			return p.Shared(partition).GapEnd <= offset && offset < p.Shared(partition).End
		}
		if got, want := has(l.Predecessors[1]), has(parent) && has(older); got != want {
			t.Fatalf("%s has offset %d of partition %d: %v, want %v", l, offset, partition, got, want)
		}
	})
}

func FuzzParse(f *testing.F) {
	f.Add(golden)
	f.Fuzz(func(t *testing.T, text string) {
		l, err := Parse(text)
		if err != nil {
			return
		}
		again, err := Parse(l.String())
		if diff := cmp.Diff(l, again); err != nil || diff != "" {
			t.Errorf("%q does not survive: %v %s", text, err, diff)
		}
	})
}
