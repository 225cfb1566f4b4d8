package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

var errFound = errors.New("the exploration found failures")

// explore runs rounds of the searches until none fits into the rest of the budget. Without a budget, it runs one round of
// each. A round that has started runs to its end, because a test that is cut short has no verdict.
func (r *runner) explore(ctx context.Context, selected []search, budget time.Duration) error {
	if len(selected) == 0 {
		return nil
	}
	settings, err := readSettings()
	if err != nil {
		return err
	}
	earlier, err := readReceipt(r.root, exploreReceipt)
	if err != nil {
		return err
	}
	var rounds []attempt
	for started := r.now(); err == nil; {
		left, candidates := budget-r.now().Sub(started), selected
		if budget == 0 {
			left, candidates = math.MaxInt64, selected[len(rounds):]
		}
		next, found := nextSearch(candidates, settings, left, slices.Concat(earlier.attemptsOn(r.tree.code), rounds), budget > 0)
		if !found {
			break
		}
		var round attempt
		round, err = r.run(ctx, next.job(settings, left, newSeed))
		if err == nil || len(round.Failures) > 0 {
			rounds = append(rounds, round)
		}
	}
	return errors.Join(err, r.reportRounds(selected, rounds))
}

// newSeed leaves room for the tests that shift their seed or count up from it.
func newSeed() uint64 { return 1<<20 + rand.Uint64N(1<<40) }

// nextSearch returns the first candidate that fits into the time left. To rotate, it prefers those with the fewest rounds
// on this code, so that several short explorations add up to a long one.
func nextSearch(candidates []search, s settings, left time.Duration, history []attempt, rotate bool) (search, bool) {
	fitting := slices.DeleteFunc(slices.Clone(candidates), func(c search) bool { return !c.fits(s, left) })
	if len(fitting) == 0 {
		return search{}, false
	}
	if !rotate {
		return fitting[0], true
	}
	return slices.MinFunc(fitting, func(a, b search) int { return len(roundsOf(a, history)) - len(roundsOf(b, history)) }), true
}

func roundsOf(s search, all []attempt) []attempt { return attemptsAt(s.name, all) }

func totalTime(attempts []attempt) (total time.Duration) {
	for _, a := range attempts {
		total += a.took()
	}
	return total
}

func (r *runner) reportRounds(selected []search, rounds []attempt) error {
	var skipped []string
	found := 0
	fmt.Fprintln(r.out)
	for _, s := range selected {
		own := roundsOf(s, rounds)
		if len(own) == 0 {
			skipped = append(skipped, s.name)
		}
		for _, round := range own {
			fmt.Fprintf(r.out, "%s: %s, failures: %d\n", s.name, durationText(round.took()), len(round.Failures))
			for _, f := range round.Failures {
				fmt.Fprintf(r.out, "    %s\n    Replay: %s\n", f.summary(), f.Command)
				found++
			}
		}
	}
	if len(rounds) == 0 {
		return errors.New("no search completed a round; give it more time with FOR")
	}
	fmt.Fprintf(r.out, "Explored code hash %s for %s. Failures found: %d.\n", r.tree.code, durationText(totalTime(rounds)), found)
	if len(skipped) > 0 {
		fmt.Fprintf(r.out, "Not run: %s.\n", strings.Join(skipped, ", "))
	}
	if found > 0 {
		return errFound
	}
	return nil
}
