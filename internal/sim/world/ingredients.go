package world

import (
	"fmt"
	"hash/fnv"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
)

// draw returns a number below n. It depends only on the seed and the name, so a run that leaves out one ingredient
// keeps all the others.
func (w *world) draw(name string, n int) int {
	hash := fnv.New64a()
	_, _ = hash.Write([]byte(name)) // a hash has no errors
	return rand.New(rand.NewPCG(w.spec.Seed, hash.Sum64())).IntN(n)
}

// themes let the ingredients of one mechanism meet far more often than chance would. A run with a theme has most of its
// ingredients, and fewer other faults. A run of the theme "mixed" has each ingredient with its usual chance.
var themes = map[string]string{
	"diverging-logs": `isolate-and-kill full-disk no-descriptors aim:truncation aim:transaction-marker transactions
		descriptors=32 delete-delay-ms=5000 flapping-leaders diverge-and-return`,
	"new-replicas": `topic:table topic:purged reassign-and-back slip:new-disk elect kill stop aim:new-copy
		uneven-compaction calm-start=6s table-a.replicas=3 table-b.replicas=3
		reassign-and-elect cleaner-1=threads=0 cleaner-2=threads=1 table-a.pace=300ms`,
	"deleted-starts": `topic:purged quiet-partitions delete-records kill isolate-and-kill full-disk aim:start aim:new-log-start
		diverge-and-return purged-b.durability=replicated purged-b.replicas=3`,
	"power": "power-cut power-cut-of-all full-disk transactions aim:start aim:failed-write aim:new-segment",
	"bad-disks": `failed-fsync failed-step step-divisor=1024 lastingly-slow-disk failed-read failed-directory-fsync flipped-bits flipped-index-bits flipped-metadata-bit
		topic:ledger calm-start=6s`,
	"last-copies": `pair-of-faults slip:late-disk scrub topic:ledger topic:table calm-start=6s
		ledger-a.replicas=2 ledger-a.durability=strict table-a.replicas=2 table-a.durability=strict`,
	"unhealthy-replicas": `long-lag-limit lastingly-slow-disk weak-disk hung-disk unreachable step-divisor=1024 stop topic:ledger
		ledger-a.replicas=2 ledger-a.min-isr=1 ledger-b.replicas=3`,
	"failed-replicas": `stays-failed frozen-disk full-disk long-lag-limit data-disks=2 elect reassign recreate-topic move-between-disks
		topic:ledger ledger-a.replicas=2 ledger-a.min-isr=1 ledger-b.replicas=3`,
	"packs": `bucket-path bucket-outage switch-path replace-uploader slow-bucket hung-bucket lost-packs corrupt-packs aim:pack-upload
		isolate elect transactions fetching-brokers=0`,
	"old-leaders": "old-leader old-controller old-broker slow-steps races stop transactions aim:election aim:isr-join",
	"outages":     "topic:table outage-of-replicas slip:old-copy slip:lost-ends separate-controllers calm-start=6s",
	gentle:        "stop pause isolate elect acks-1",
}

const (
	mixed = "mixed"
	// gentle has one fault at a time, of the kinds for which durability.md says what acks=1 may lose.
	gentle = "gentle"
)

// percentInTheme is the chance that a run has an ingredient of its theme.
const percentInTheme = 85

// chooseTheme lets the themes take turns, so that a few seeds in a row have them all.
func (w *world) chooseTheme() {
	names := append(slices.Sorted(maps.Keys(themes)), mixed, mixed)
	w.theme = settle(w, "theme", names[w.spec.Seed%uint64(len(names))], names)
}

func (w *world) themeHas(ingredient string) bool {
	return slices.Contains(strings.Fields(themes[w.theme]), ingredient)
}

// has reports whether the run has an ingredient, which percent of the runs without a theme do.
func (w *world) has(name string, percent int) bool { return w.draws(name, percent) && w.include(name) }

// hasInAnyTheme is like has, for an ingredient that percent of all runs have. Topics, workloads and probes are drawn so,
// because many bugs show without a fault, as soon as two features meet.
func (w *world) hasInAnyTheme(name string, percent int) bool {
	if w.draw(name, 100) < percent {
		return w.has(name, everyRun)
	}
	return w.has(name, 0)
}

// everyRun is the percent of an ingredient that no theme leaves out.
const everyRun = 1000

// draws is has, before -without has taken anything out.
func (w *world) draws(name string, percent int) bool {
	switch {
	case w.themeHas(name):
		percent = percentInTheme
	case w.theme != mixed:
		percent /= 3
	}
	return slices.Contains(w.spec.With, name) || w.draw(name, 100) < percent
}

// include enters an ingredient in the result, unless the run must be without it.
func (w *world) include(name string) bool {
	if slices.Contains(w.spec.Without, name) {
		return false
	}
	if !slices.Contains(w.result.Ingredients, name) {
		w.result.Ingredients = append(w.result.Ingredients, name)
	}
	return true
}

// choose returns the value of an ingredient in this run.
func choose[T comparable](w *world, name string, values ...T) T {
	chosen := values[w.draw(name, len(values))]
	for _, value := range values {
		setting := fmt.Sprint(name, "=", value)
		if w.themeHas(setting) && w.draw(setting, 100) < percentInTheme {
			chosen = value
		}
	}
	return settle(w, name, chosen, values)
}

// settle returns chosen, unless the command line has asked for another of the values, and enters that in the result.
func settle[T comparable](w *world, name string, chosen T, values []T) T {
	for _, value := range values {
		if slices.Contains(w.spec.With, fmt.Sprint(name, "=", value)) {
			chosen = value
		}
	}
	if !slices.ContainsFunc(w.result.Values, func(v string) bool { return strings.HasPrefix(v, name+"=") }) {
		w.result.Values = append(w.result.Values, fmt.Sprint(name, "=", chosen))
	}
	return chosen
}

// pick draws one of the values anew at each call.
func pick[T any](w *world, values ...T) T { return values[w.Random.IntN(len(values))] }
