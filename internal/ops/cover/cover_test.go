package cover_test

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/ops/cover"
)

func isTrue(b bool) bool { return b }

func TestWhatWasNeverReadDoesNotPass(t *testing.T) {
	var unread cover.Reading[bool]
	for name, v := range map[string]cover.Verdict{
		"zero verdict": {},
		"zero reading": cover.Judge(unread, isTrue),
		"derived":      cover.Judge(cover.Lacking(cover.Map(unread, isTrue)), isTrue),
		"joined":       cover.All(cover.Judge(cover.Of(false), isTrue), cover.Verdict{}),
	} {
		if v.Outcome() != cover.Undecided || v.Gaps().String() == "" {
			t.Errorf("%s: %s with the gaps %q", name, v.Outcome(), v.Gaps())
		}
	}
	if w, _ := cover.WholeOf(unread); w != nil {
		t.Error("a reading that was never made is whole")
	}
}

func TestHiddenPartsGiveTheTrueOutcomeOrUndecided(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		all := cover.Judge(cover.Of(false), isTrue)
		truth, anyHidden := cover.Pass, false
		for _, faulty := range rapid.SliceOf(rapid.Bool()).Draw(t, "faults") {
			if faulty {
				truth = cover.Fail
			}
			part := cover.Of(faulty)
			hidden := rapid.Bool().Draw(t, "hidden")
			if hidden {
				anyHidden = true
				part = cover.Of(false, cover.Gap{Cause: cover.Silent, What: "a part", Why: "hidden"})
			}
			if w, _ := cover.WholeOf(part); (w == nil) != hidden {
				t.Fatalf("hidden is %v, and the whole is %v", hidden, w)
			}
			all = cover.All(all, cover.Judge(part, isTrue))
		}
		got := all.Outcome()
		if anyHidden && got == cover.Pass || got != truth && (!anyHidden || got != cover.Undecided) {
			t.Fatalf("%s, but the truth is %s (something hidden: %v)", got, truth, anyHidden)
		}
	})
}
