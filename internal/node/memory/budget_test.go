package memory

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestAnyUseMayHaveTheWholeBudget(t *testing.T) {
	for u := range useCount {
		b := NewBudget(1600)
		if !b.Admit(u, 1200) || b.IsShort() || !b.Admit(u, 1) || !b.IsShort() {
			t.Errorf("%v: memory is not short from three quarters on", u)
		}
		if !b.Admit(u, 399) || b.Admit(u, 1) || b.Usage().Parts[u] != (Part{u, 1600, 1}) {
			t.Errorf("%v: %+v", u, b.Usage())
		}
		b.Resize(1601)
		if !b.Admit(u, 1) {
			t.Errorf("%v: a larger budget has no room", u)
		}
	}
}

func TestWhatIsLoadedLeavesTheReserveAndTheOtherUsesAlone(t *testing.T) {
	b := NewBudget(1600)
	b.Add(Groups, 5000)
	for range 3 {
		if b.Admit(Groups, 1) || !b.Grow(Groups, 200) || b.Grow(Groups, 1) {
			t.Fatalf("the reserve is not an eighth: %+v", b.Usage())
		}
		b.Add(Groups, -200)
	}
	if !b.Admit(Producers, 100) || b.Admit(Producers, 1) || !b.Admit(Connections, 400) || b.Admit(Connections, 1) {
		t.Errorf("%+v", b.Usage())
	}
}

func TestNothingThatFitsIsRefusedAndNoOrderGrowsWithoutEnd(t *testing.T) {
	const maxBytes = 1600
	rapid.Check(t, func(rt *rapid.T) {
		b := NewBudget(maxBytes)
		for range 200 {
			u := Use(rapid.IntRange(0, int(useCount)-1).Draw(rt, "use"))
			size := rapid.Int64Range(-100, 400).Draw(rt, "size")
			before := b.Usage()
			if size < 0 {
				b.Add(u, max(size, -before.Parts[u].SizeBytes))
			} else if !b.take(u, size, rapid.Bool().Draw(rt, "grow")) && before.UsedBytes+size <= maxBytes {
				rt.Fatalf("%d bytes were refused at %+v", size, before)
			}
			if used := b.Usage().UsedBytes; used > maxBytes+maxBytes/2+int64(useCount)*maxBytes/8 {
				rt.Fatalf("%d bytes are in use", used)
			}
		}
	})
}

func TestWithoutALimitAllIsAdmitted(t *testing.T) {
	b := NewBudget(0)
	b.Add(Groups, 1<<50)
	if !b.Admit(Groups, 1<<50) || b.IsShort() || b.Usage().Parts != nil || b.AllowanceBytes(Groups) != 0 {
		t.Errorf("%+v", b.Usage())
	}
}

func TestTheLargestHoldersComeFirst(t *testing.T) {
	b := NewBudget(1)
	b.SetHolders(Groups, func() []Holder { return []Holder{{"a", 9, 1}, {"c", 1, 5}, {"b", 1, 5}} })
	if got := b.Largest(Groups, 2); !slices.Equal(got, []Holder{{"b", 1, 5}, {"c", 1, 5}}) || b.Largest(Producers, 2) != nil {
		t.Errorf("%v", got)
	}
}
