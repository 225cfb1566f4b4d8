package lossoracle

import "testing"

func TestEachPropertyCanFail(t *testing.T) {
	const logEnd = 30
	var ledger Ledger
	for offset := range int64(10) { // [10,20) is lost
		ledger.Add(offset)
		ledger.Add(20 + offset)
	}
	for _, c := range []struct {
		name                   string
		line                   Line
		isFalse, isUnmentioned bool
	}{
		{"exact", Line{Losses: []Loss{{From: 10, To: 20, Count: 10}}}, false, false},
		{"silent", Line{}, false, true},
		{"only a warning", Line{PossiblyLost: []Loss{{From: 0, To: 30, Count: 30}}}, false, false},
		{"one too many", Line{Losses: []Loss{{From: 10, To: 21, Count: 11}}}, true, false},
		{"one too few", Line{Losses: []Loss{{From: 11, To: 20, Count: 9}}}, false, true},
		{"undercounted", Line{Losses: []Loss{{From: 10, To: 20, Count: 2}}}, false, true},
		{"lower bound", Line{Losses: []Loss{{From: 5, To: 20, Count: 2, Bound: atLeast}}}, false, false},
		{"upper bound", Line{Losses: []Loss{{From: 5, To: 20, Count: 15, Bound: atMost}}}, false, false},
		{"upper bound of nothing", Line{Losses: []Loss{{From: 0, To: 10, Count: 10, Bound: atMost}}}, true, true},
		{"beyond the end", Line{Losses: []Loss{{From: 10, To: 40, Count: 10}}}, true, false},
	} {
		if err := FalseLoss(c.line.Losses, &ledger, logEnd); (err != nil) != c.isFalse {
			t.Errorf("%s: false loss: %v", c.name, err)
		}
		if err := UnmentionedLoss(Group{Lines: []Line{c.line}}, ledger.Missing(0, logEnd)); (err != nil) != c.isUnmentioned {
			t.Errorf("%s: unmentioned loss: %v", c.name, err)
		}
	}
}
