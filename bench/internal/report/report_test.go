package report

import "testing"

// TestRatioIsThatOfTheMediansWithTheRangeOfTheRounds: the median of the rounds' ratios would be 3.
func TestRatioIsThatOfTheMediansWithTheRangeOfTheRounds(t *testing.T) {
	r := &Results{}
	s, ok := r.Ratio(&Series{Values: []float64{30, 40, 120}}, &Series{Values: []float64{10, 20, 30}})
	if !ok || s != (Spread{Median: 2, Min: 2, Max: 4}) {
		t.Errorf("%+v %v", s, ok)
	}
	s, ok = r.Ratio(&Series{Values: []float64{30, 40, 50}}, &Series{Values: []float64{10}})
	if !ok || s != (Spread{Median: 4, Min: 3, Max: 5}) {
		t.Errorf("with a base that was measured once: %+v %v", s, ok)
	}
	if _, ok := r.Ratio(nil, nil); ok {
		t.Error("a ratio of nothing")
	}
	if s, ok := r.Ratio(&Series{Values: []float64{1, 1, 1}}, &Series{Values: []float64{0, 0, 1}}); ok {
		t.Errorf("a ratio to a median of 0: %+v", s)
	}
}
