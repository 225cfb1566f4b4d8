package main

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/internal/sim"
	"github.com/tidemark-io/tidemark/internal/sim/overlay"
	"github.com/tidemark-io/tidemark/internal/sim/promise"
)

// seedsOfARow keeps the seeds of the sabotages apart, so that each row of the table plays runs of its own.
const seedsOfARow = 10_000

// power prints a table of the CPU time until each sabotage is found. It fails if a run fails without its sabotage.
func power(ctx context.Context, o options) error {
	only, err := regexp.Compile(o.only)
	if err != nil {
		return err
	}
	fmt.Println("| sabotage | kind | what it does | CPU seconds | seed | violated | named by |")
	fmt.Println("|---|---|---|---|---|---|---|")
	var unrelated []sim.Outcome
	for row, sabotage := range overlay.Sabotages {
		if !only.MatchString(sabotage.Name) && !only.MatchString(string(sabotage.Kind)) {
			continue
		}
		spec := o.spec
		spec.Sabotage = sabotage.Name
		spec.Seed += uint64(row) * seedsOfARow
		budget := sim.HistoricBudget
		if sabotage.Kind == overlay.Rule {
			budget = sim.RuleBudget
		}
		finding, err := o.player.Find(ctx, spec, promise.All, o.jobs, cmp.Or(o.lasts, budget))
		if err != nil {
			return err
		}
		unrelated = append(unrelated, finding.Unrelated...)
		cpu := finding.Totals.CPU
		result := fmt.Sprintf("not in %.0f | | ", cpu.Seconds())
		if found := finding.Outcome; found.Failed() {
			result = fmt.Sprintf("%.0f | %d | %s", max(cpu, time.Second).Seconds(), found.Spec.Seed, found.Violated)
		}
		fmt.Printf("| %s | %s | %s | %s | %s |\n", sabotage.Name, sabotage.Kind, sabotage.What, result, promisesNaming(sabotage.Name))
	}
	for _, outcome := range unrelated {
		fmt.Println(outcome)
	}
	if len(unrelated) > 0 {
		return errViolated
	}
	return nil
}

// promisesNaming returns the promises whose checks a sabotage is meant to prove.
func promisesNaming(sabotage string) string {
	var all []string
	for _, p := range promise.ShownBy(sabotage) {
		all = append(all, p.Says)
	}
	return strings.Join(all, "; ")
}
