package world

import (
	"fmt"
	"hash/fnv"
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

// has reports whether the run has an ingredient, which percent of all runs do.
func (w *world) has(name string, percent int) bool {
	isIn := slices.Contains(w.spec.With, name) || w.draw(name, 100) < percent
	if !isIn || slices.Contains(w.spec.Without, name) {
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
