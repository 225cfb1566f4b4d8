package main

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"pgregory.net/rapid"
)

// TestAShardPassesOnlyByItsLastAttemptOnThisTree also checks that no failure on this code is forgotten.
func TestAShardPassesOnlyByItsLastAttemptOnThisTree(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		hash := rapid.SampledFrom([]string{"x", "y"})
		s := shard{readsProse: rapid.Bool().Draw(t, "readsProse")}
		var r receipt
		var last attempt
		failures := 0
		for range rapid.IntRange(1, 6).Draw(t, "attempts") {
			code := hash.Draw(t, "code")
			if code != r.Code {
				failures = 0
			}
			last = attempt{Prose: hash.Draw(t, "prose"), Passed: rapid.Bool().Draw(t, "passed")}
			if !last.Passed {
				last.Failures = []failure{{}}
				failures++
			}
			r = r.with(code, last)
		}
		tree := fingerprint{code: hash.Draw(t, "code"), prose: hash.Draw(t, "prose")}
		got := standingOf(s, r, tree)
		want := last.Passed && r.Code == tree.code && (!s.readsProse || last.Prose == tree.prose)
		if (got.verdict == passed) != want || want && len(got.flakes) != failures {
			t.Fatalf("%+v on %+v is %+v, after %d failures", r, tree, got, failures)
		}
	})
}

func FuzzDigest(f *testing.F) {
	f.Add([]byte("    --- FAIL: TestA/b (0.1s)\nFAIL\tpkg\t1s\n  a.go:1: checked: 2\npassed only when repeated: x\n"))
	f.Add([]byte("panic: " + strings.Repeat("é", 3*maxLineBytes)))
	f.Fuzz(func(t *testing.T, output []byte) {
		d, err := digestOf(bytes.NewReader(output))
		if err != nil || len(d.failures) > maxFailureLines+1 {
			t.Fatalf("%v, with %d failures", err, len(d.failures))
		}
		for _, line := range slices.Concat(d.failures, d.checked, d.retried) {
			if len(line) > maxLineBytes || !utf8.ValidString(line) || strings.Contains(cellText(line), "\n") {
				t.Fatalf("the digest has the line %q", line)
			}
		}
	})
}
