package main

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"time"

	"github.com/tidemark-io/tidemark/internal/sim"
	"github.com/tidemark-io/tidemark/internal/sim/overlay"
)

// power prints a table of the CPU time until each sabotage is found.
func power(ctx context.Context, o options) error {
	only, err := regexp.Compile(o.only)
	if err != nil {
		return err
	}
	fmt.Println("| sabotage | kind | what it does | CPU seconds | seed | violated |")
	fmt.Println("|---|---|---|---|---|---|")
	for _, sabotage := range overlay.Sabotages {
		if !only.MatchString(sabotage.Name) && !only.MatchString(string(sabotage.Kind)) {
			continue
		}
		o.spec.Sabotage = sabotage.Name
		budget := sim.HistoricBudget
		if sabotage.Kind == overlay.Rule {
			budget = sim.RuleBudget
		}
		found, cpu, err := o.player.Find(ctx, o.spec, o.jobs, cmp.Or(o.lasts, budget))
		if err != nil {
			return err
		}
		result := fmt.Sprintf("not in %.0f | | ", cpu.Seconds())
		if found.Failed() {
			result = fmt.Sprintf("%.0f | %d | %s", max(cpu, time.Second).Seconds(), found.Spec.Seed, found.Violated)
		}
		fmt.Printf("| %s | %s | %s | %s |\n", sabotage.Name, sabotage.Kind, sabotage.What, result)
	}
	return nil
}
