package main

import (
	"fmt"
	"slices"
	"strings"
)

// selection names shards and searches. A part, such as "gate", stands for all that are named "gate/...". An empty
// selection has everything.
type selection []string

func (s selection) has(name string) bool {
	return len(s) == 0 || slices.Contains(s, name) || slices.Contains(s, partOf(name))
}

func (s selection) validate(names []string) error {
	parts := partsOf(names)
	for _, wanted := range s {
		if !slices.Contains(names, wanted) && !slices.Contains(parts, wanted) {
			return fmt.Errorf("this target has no part %q; its parts are: %s", wanted, strings.Join(parts, " "))
		}
	}
	return nil
}

func selectFrom[T fmt.Stringer](all []T, s selection) []T {
	return slices.DeleteFunc(slices.Clone(all), func(item T) bool { return !s.has(item.String()) })
}

func partOf(name string) string {
	part, _, _ := strings.Cut(name, "/")
	return part
}

func partsOf(names []string) (parts []string) {
	for _, name := range names {
		if part := partOf(name); !slices.Contains(parts, part) {
			parts = append(parts, part)
		}
	}
	return parts
}

func namesOf(shards []shard, searches []search) (names []string) {
	for _, s := range shards {
		names = append(names, s.name)
	}
	for _, s := range searches {
		names = append(names, s.name)
	}
	return names
}
