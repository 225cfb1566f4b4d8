package tidy

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// wordsIn returns the sorted words of all that the first group of a pattern matches in a file.
func wordsIn(t *testing.T, file, pattern string) (words []string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", file))
	if err != nil {
		t.Fatal(err)
	}
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(string(text), -1) {
		words = append(words, strings.Fields(match[1])...)
	}
	if len(words) == 0 {
		t.Fatalf("nothing in %s matches %s", file, pattern)
	}
	slices.Sort(words)
	return slices.Compact(words)
}

func TestTheWorkflowRunsEveryStage(t *testing.T) {
	stages := wordsIn(t, "Makefile", `(?m)^test(?:-all)?: STAGES := (.*)`)
	run := wordsIn(t, ".github/workflows/ci.yml", `(?m)^ +- ([a-z ]+)$`)
	if !slices.Equal(stages, run) {
		t.Errorf("the Makefile has the stages %q, and the workflow runs %q", stages, run)
	}
}
