package main

import (
	"testing"
	"time"
)

func searchThat(name string, takes time.Duration, does string) search {
	return search{name: name, takes: takes, commands: always(noting(name, does))}
}

func TestExplorationRotatesWithinItsBudget(t *testing.T) {
	s := newSite(t)
	s.searches = []search{searchThat("a", time.Minute, ""), searchThat("long", time.Hour, ""), searchThat("b", time.Minute, "")}
	s.want("explore -for 3m", true, "a b a")
	s.wantIn(s.output.String(), "Not run: long")
	s.want("explore -for 2m", true, "b a")
	s.want("explore", true, "a long b")
	s.want("explore -for 1m -parts long", false, "")
	s.want("explore -parts nothing", false, "")
	s.wantIn(s.read(pageFile), "has run for 8 min")
}

func TestExplorationReportsWhatItFoundAndContinues(t *testing.T) {
	s := newSite(t, shardThat("shard", "false"))
	const fuzzer = `mkdir -p p/testdata/fuzz/F; touch p/testdata/fuzz/F/input; echo "--- FAIL: Fuzz$((SEED == RAPID_SEED && SEED > 1))"; false`
	s.searches = []search{searchThat("fuzz", 0, fuzzer), searchThat("b", 0, "")}
	s.want("soak", false, "shard fuzz b")
	s.wantIn(s.output.String(), "Replay: export SEED=", "Failures found: 1")
	s.wantIn(s.read(pageFile), "FAIL: Fuzz1", "failures: 1", "found nothing")
	s.want("soak -parts b", true, "b")
}

func TestExplorationContinuesAfterAFailedProperty(t *testing.T) {
	s := newSite(t, shardThat("shard", ""))
	const property = "mkdir -p p/testdata/rapid/TestP; touch p/testdata/rapid/TestP/TestP-1.fail; false"
	s.searches = []search{searchThat("properties", 0, property), searchThat("b", 0, "")}
	s.want("soak", false, "shard properties b")
	s.want("verify", true, "")
	s.commit() // makes the saved case code
	s.want("verify", false, "")
}

func TestTheLastRoundIsShortened(t *testing.T) {
	timed := search{takes: time.Minute, length: operatorLength, shortest: 5 * time.Minute, commands: func(r round) []string {
		return []string{r.length.String()}
	}}
	set := settings{operator: 20 * time.Minute}
	for left, want := range map[time.Duration]string{time.Hour: "20m0s", 7 * time.Minute: "6m0s", 5 * time.Minute: ""} {
		got := ""
		if timed.fits(set, left) {
			got = timed.job(set, left, func() uint64 { return 7 }).commands[0][len("export SEED=7 TESTKIT_SEED=7 RAPID_SEED=7; "):]
		}
		if got != want {
			t.Errorf("with %v left, the round takes %q, want %q", left, got, want)
		}
	}
}
