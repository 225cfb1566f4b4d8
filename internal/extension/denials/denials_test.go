package denials

import (
	"encoding/hex"
	"fmt"
	"net/netip"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/security/acl"
	"github.com/tidemark-io/tidemark/internal/security/principal"
)

func entry(user, group string, outcome Outcome) Entry {
	return Entry{Key: Key{principal.User(user), netip.MustParseAddr("127.0.0.1"), acl.Group.Named(group), acl.Read, outcome}, API: 11, ClientID: "c"}
}

func told(l *List, q Question, nowMs int64) (a Answer) {
	l.Tell(&a, q, nowMs)
	return a
}

func TestWhatAListLacksIsNoNewerThanItSays(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var l List
		last := map[Key]int64{}
		long := strings.Repeat("n", MaxListBytes/20)
		steps := rapid.SliceOfN(rapid.IntRange(0, 59), 0, 60).Draw(t, "steps")
		for i, step := range steps {
			e := entry(fmt.Sprint(step%3), fmt.Sprint(step, long), Denied)
			l.Add(e, int64(i+1))
			last[e.Key] = int64(i + 1)
		}
		const nowMs = 100
		a, sizeBytes := told(&l, Question{Subject: Refusals}, nowMs), 0
		for _, e := range a.Entries {
			if sizeBytes += e.sizeBytes(); nowMs-e.LastMs != last[e.Key] {
				t.Fatalf("an entry is %d ms old, but was added at %d", e.LastMs, last[e.Key])
			}
			delete(last, e.Key)
		}
		for _, atMs := range last {
			if !a.Overflowed || nowMs-atMs < a.ForgotMs {
				t.Fatalf("an entry of %d is missing; overflowed %v, %d ms ago", atMs, a.Overflowed, a.ForgotMs)
			}
		}
		if sizeBytes > MaxListBytes || sizeBytes != l.sizeBytes {
			t.Fatalf("the list has %d bytes, and counts %d", sizeBytes, l.sizeBytes)
		}
	})
}

func TestAFloodOfOneClientLeavesTheDenialsOfOthers(t *testing.T) {
	var l List
	l.Add(entry("quiet", "g", Denied), 1)
	for i := range 40_000 {
		l.Add(entry("loud", fmt.Sprint(i), Denied), int64(2+i))
	}
	if a := told(&l, Question{Subject: Refusals, Principal: "User:quiet"}, 50_000); len(a.Entries) != 1 || !a.Overflowed {
		t.Errorf("got %+v", a)
	}
}

func TestRepeatsAreCountedWithoutAllocatingAndUsesForAllHosts(t *testing.T) {
	var l List
	for _, outcome := range []Outcome{Denied, Observed, Unprotected} {
		e := entry("ann", "g", outcome)
		l.Add(e, 1)
		e.Host = netip.IPv6Loopback()
		l.Add(e, 2)
		if n := testing.AllocsPerRun(1000, func() { l.Add(e, 3) }); n != 0 {
			t.Errorf("%v allocations", n)
		}
	}
	for q, want := range map[Question]int{
		{Subject: Settings}: 0, {Subject: Refusals}: 3, {Subject: Uses}: 2,
		{Subject: Refusals, Host: netip.IPv6Loopback()}: 1, {Subject: Refusals, Principal: "User:bob"}: 0,
	} {
		if got := told(&l, q, 5).Entries; len(got) != want {
			t.Errorf("%+v: got %+v", q, got)
		}
	}
	if e := told(&l, Question{Subject: Uses}, 5).Entries[0]; e.Count != 1003 || e.FirstMs != 4 || e.LastMs != 2 {
		t.Errorf("got %+v", e)
	}
}

func samples() (Question, Answer) {
	e := entry("a", "g", Observed)
	e.Count, e.FirstMs, e.LastMs = 3, 2, 1
	return Question{Subject: Refusals, Node: Self, Principal: "User:a", Host: e.Host},
		Answer{Node: 1, Controllers: []int32{1, 2}, Enabled: true, SuperUsers: []string{"User:r"}, RunningMs: 5, ObservedMs: 4, Entries: []Entry{e}}
}

func TestTheBytesAreThoseOfTheDocumentation(t *testing.T) {
	q, a := samples()
	for got, want := range map[string]string{
		hex.EncodeToString(q.Bytes()): "04 01 0c557365723a61 087f000001",
		hex.EncodeToString(a.Bytes()): "00 02 040204 00 02 00 00 020c557365723a72 0a 08 00 00 02 0855736572 0261 087f000001 06 0267 06 04 16 0263 00 06 04 02",
	} {
		if got != strings.ReplaceAll(want, " ", "") {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func FuzzQuestionAndAnswer(f *testing.F) {
	q, a := samples()
	f.Add(q.Bytes())
	f.Add(a.Bytes())
	f.Fuzz(func(t *testing.T, b []byte) {
		if q, err := ParseQuestion(b); err == nil {
			if again, err := ParseQuestion(q.Bytes()); err != nil || again != q {
				t.Errorf("%+v became %+v, %v", q, again, err)
			}
		}
		if a, err := ParseAnswer(b); err == nil {
			if again, err := ParseAnswer(a.Bytes()); err != nil || !reflect.DeepEqual(again, a) {
				t.Errorf("%+v became %+v, %v", a, again, err)
			}
		}
	})
}
