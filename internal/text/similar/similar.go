package similar

import (
	"cmp"
	"slices"
	"strings"
)

// Names returns the known names from which name differs in at most limit bytes, the nearest first.
// Among equals, the order stays.
func Names(name string, known []string, limit int) []string {
	distances := map[string]int{}
	near := slices.DeleteFunc(slices.Clone(known), func(k string) bool {
		if max(len(k)-len(name), len(name)-len(k)) > limit { // this also bounds the work for a huge name
			return true
		}
		distances[k] = Distance(name, k)
		return distances[k] > limit
	})
	slices.SortStableFunc(near, func(a, b string) int { return cmp.Compare(distances[a], distances[b]) })
	return near
}

// Nearest returns the first of Names, or "".
func Nearest(name string, known []string, limit int) string {
	if near := Names(name, known, limit); len(near) > 0 {
		return near[0]
	}
	return ""
}

// Distance returns how many bytes must be changed, added or removed to turn a into b. Upper and
// lower case count as the same.
func Distance(a, b string) int {
	a, b = strings.ToLower(a), strings.ToLower(b)
	prev, cur := make([]int, len(b)+1), make([]int, len(b)+1)
	for j := range prev {
		prev[j] = j
	}
	for i := range len(a) {
		cur[0] = i + 1
		for j := range len(b) {
			cost := 1
			if a[i] == b[j] {
				cost = 0
			}
			cur[j+1] = min(prev[j]+cost, prev[j+1]+1, cur[j]+1)
		}
		prev, cur = cur, prev
	}
	return prev[len(b)]
}
