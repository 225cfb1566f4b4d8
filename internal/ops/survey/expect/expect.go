package expect

import (
	"encoding/json"
	"strings"
)

// MaxEveryMs is a hundred years. It keeps sums of times from overflowing.
const MaxEveryMs = 100 * 365 * 24 * 3_600_000

// Expectation is what is stated about a group. The zero value states nothing.
type Expectation struct {
	// RunsEveryMs is how often the group runs or commits.
	RunsEveryMs int64 `json:"runs_every_ms,omitempty"`
	// NoAlert is true if the group is to fail no verdict and raise no alert.
	NoAlert bool `json:"no_alert,omitempty"`
}

// Set has the expectations by the name of a group. A name that ends with * stands for all that begin so.
type Set map[string]Expectation

// Of returns the expectation under a group's own name, or else under the longest beginning of it.
func (s Set) Of(group string) Expectation {
	found, own := s[group]
	if own {
		return found
	}
	longest := -1
	for name, e := range s {
		prefix, open := strings.CutSuffix(name, "*")
		if open && len(prefix) > longest && strings.HasPrefix(group, prefix) {
			found, longest = e, len(prefix)
		}
	}
	return found
}

// value returns the value of a record, which is a tombstone if nothing is stated.
func (e Expectation) value() []byte {
	if e == (Expectation{}) {
		return nil
	}
	b, _ := json.Marshal(e) // it has only a number and a flag
	return b
}

// replay applies a record. One that cannot be read states nothing, so it silences no alert.
func (s Set) replay(key, value []byte) {
	var e Expectation
	if json.Unmarshal(value, &e) != nil || e == (Expectation{}) || e.RunsEveryMs < 0 || e.RunsEveryMs > MaxEveryMs {
		delete(s, string(key))
		return
	}
	s[string(key)] = e
}
