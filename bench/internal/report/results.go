package report

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Results are the results of one benchmark run.
type Results struct {
	Date     time.Time         `json:"date"`
	Took     string            `json:"took"`
	Quick    bool              `json:"quick"`
	Volume   bool              `json:"volume,omitempty"` // a run on volumes, which has its own rows and goals
	Box      map[string]string `json:"box"`
	Versions map[string]string `json:"versions"`
	// Settings lists what differs from each system's defaults.
	Settings map[string][]string `json:"settings"`
	// Absent explains why a system has no figures.
	Absent map[string]string `json:"absent,omitempty"`
	// Failed lists measures that ended with an error.
	Failed []string  `json:"failed,omitempty"`
	Series []*Series `json:"series"`
}

// Series is one figure of one system, with a value for each round.
type Series struct {
	Row    string `json:"row"`  // a key of rows
	Case   string `json:"case"` // what exactly
	Metric string `json:"metric"`
	Unit   string `json:"unit"`
	System string `json:"system"`
	// Less is set if a smaller value is better: times, memory, CPU.
	Less   bool      `json:"lessIsBetter"`
	Values []float64 `json:"values"`
}

// varies reports whether s is a tail that was three times as long in one round as in another. Its median is chance
// then, so pages show its range, and no ratio or goal has it.
func (s *Series) varies() bool {
	spread := SpreadOf(s.Values)
	isTail := strings.Contains(s.Metric, "p99") || s.Metric == LongestWait
	return isTail && spread.Max >= 3*spread.Min
}

// extremes formats the range of the rounds.
func (s *Series) extremes(format func(float64) string) string {
	spread := SpreadOf(s.Values)
	return format(spread.Min) + "–" + format(spread.Max)
}

// Add adds a value to a series, and creates the series if necessary.
func (r *Results) Add(s Series, value float64) {
	if old := r.Find(s.Row, s.Case, s.Metric, s.System); old != nil {
		old.Values = append(old.Values, value)
		return
	}
	s.Values = []float64{value}
	r.Series = append(r.Series, &s)
}

// Find returns a series, or nil.
func (r *Results) Find(row, what, metric, system string) *Series {
	for _, s := range r.Series {
		if s.Row == row && s.Case == what && s.Metric == metric && s.System == system {
			return s
		}
	}
	return nil
}

// Median returns the median. For an even number of values that is the mean of the middle
// two.
func Median(values []float64) float64 {
	v := slices.Sorted(slices.Values(values))
	n := len(v)
	if n == 0 {
		return 0
	}
	return (v[(n-1)/2] + v[n/2]) / 2
}

// Spread is a median with the smallest and the largest value.
type Spread struct{ Median, Min, Max float64 }

// SpreadOf returns the median, the smallest and the largest of values.
func SpreadOf(values []float64) Spread {
	if len(values) == 0 {
		return Spread{}
	}
	return Spread{Median(values), slices.Min(values), slices.Max(values)}
}

// LeastRounds is how many rounds a median needs, so that one disturbed round does not change it.
const LeastRounds = 3

// Ratio divides the median of a by that of b, so a ratio agrees with the figures that any page shows. Min and Max are
// those of the rounds' ratios. ok is false if the series have no round in common, or one varies.
func (r *Results) Ratio(a, b *Series) (s Spread, ok bool) {
	s, ok = ratiosOfRounds(a, b)
	if !ok {
		return s, ok
	}
	base := Median(b.Values)
	if base <= 0 {
		return Spread{}, false
	}
	s.Median = Median(a.Values) / base
	return s, true
}

func ratiosOfRounds(a, b *Series) (s Spread, ok bool) {
	if a == nil || b == nil || a.varies() || b.varies() {
		return s, false
	}
	var ratios []float64
	for i, value := range a.Values {
		// A base with fewer rounds, such as the bare volume, keeps its last figure.
		if last := len(b.Values) - 1; last >= 0 && b.Values[min(i, last)] > 0 {
			ratios = append(ratios, value/b.Values[min(i, last)])
		}
	}
	return SpreadOf(ratios), len(ratios) > 0
}

// WriteJSON writes the results to dir/name.json.
func (r *Results) WriteJSON(dir, name string) error {
	b, err := json.MarshalIndent(r, "", " ")
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, name+".json"), append(b, '\n'), 0o644)
}

// ReadJSON reads a file of WriteJSON.
func ReadJSON(path string) (*Results, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	r := &Results{}
	if err := json.Unmarshal(b, r); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	for _, s := range r.Series {
		s.Row = RowName(s.Row)
	}
	return r, nil
}

// Figure formats a value with about three digits.
func Figure(v float64) string {
	switch {
	case v == 0:
		return "0"
	case v >= 100:
		return fmt.Sprintf("%.0f", v)
	case v >= 10:
		return fmt.Sprintf("%.1f", v)
	case v >= 0.1:
		return fmt.Sprintf("%.2f", v)
	}
	return fmt.Sprintf("%.3f", v)
}
