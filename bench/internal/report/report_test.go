package report

import "testing"

// TestRatios: a ratio compares values of the same round.
func TestRatios(t *testing.T) {
	r := &Results{}
	for i, v := range []float64{10, 40, 90} {
		r.Add(Series{Row: "produce", System: "a"}, v)
		r.Add(Series{Row: "produce", System: "b"}, float64(10*(i+1)))
	}
	s, ok := Ratio(r.Find("produce", "", "", "a"), r.Find("produce", "", "", "b"))
	if !ok || s != (Spread{Median: 2, Min: 1, Max: 3}) {
		t.Errorf("%+v %v", s, ok)
	}
	if _, ok := Ratio(nil, nil); ok {
		t.Error("a ratio of nothing")
	}
}
