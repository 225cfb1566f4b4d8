package lossoracle

import (
	"errors"
	"fmt"
	"maps"
	"slices"
)

// FalseLoss checks that records which were reported as lost were never processed. A range may include processed
// records only if its count leaves them out, or is marked as an upper bound. logEnd is the log end offset.
func FalseLoss(reported []Loss, ledger *Ledger, logEnd int64) error {
	for _, loss := range reported {
		if loss.To > logEnd {
			return fmt.Errorf("%+v was reported as lost, but the log ends at %d", loss, logEnd)
		}
		claimed := loss.Count
		if loss.Bound == atMost {
			claimed = 1
		}
		if missing := ledger.Missing(loss.From, loss.To); int64(len(missing)) < claimed {
			return fmt.Errorf("%+v was reported as lost, but the unprocessed records there are: %v", loss, missing)
		}
	}
	return nil
}

// UnmentionedLoss checks that each unprocessed record is reported as lost or possibly lost, unless the group is reported
// as not covered.
func UnmentionedLoss(g Group, unprocessed Offsets) error {
	if g.NotCovered() != "" {
		return nil
	}
	line := g.First()
	mentioned := slices.Concat(line.Losses, line.PossiblyLost)
	if _, outside := unprocessed.Split(mentioned); len(outside) > 0 {
		return fmt.Errorf("%v were never processed, and are not mentioned. Status %q, lost %+v, possibly lost %+v",
			outside, g.Status, line.Losses, line.PossiblyLost)
	}
	var most int64
	for _, loss := range mentioned {
		if loss.Bound == atLeast {
			most += loss.To - loss.From
		} else {
			most += loss.Count
		}
	}
	if most < int64(len(unprocessed)) {
		return fmt.Errorf("%d records were never processed (%v), but the counts of %+v allow only %d", len(unprocessed), unprocessed, mentioned, most)
	}
	return nil
}

// Disagreement checks that "why" and the history agree with "lag" on a group with one partition.
func Disagreement(g Group, why Why, history History) error {
	line, findings := g.First(), Counts{}
	for _, f := range g.Findings {
		if IsLoss(f.Kind) && f.Count > 0 {
			findings[f.Kind] += f.Count
		}
	}
	lost := CountsOf(line.Losses)
	return errors.Join(
		Same("the group's findings", findings, lost),
		Same("why's losses", why.Line.Losses, line.Losses),
		Same("why's possible losses", why.Line.PossiblyLost, line.PossiblyLost),
		Same("why's status", why.Status, g.Status),
		Same("the history's open losses", openLosses(history.Entries), slices.Sorted(maps.Keys(lost))),
	)
}

// Same returns an error unless a view's value prints like that of "lag".
func Same(view string, got, ofLag any) error {
	if fmt.Sprint(got) != fmt.Sprint(ofLag) {
		return fmt.Errorf("%s: %v, but lag has %v", view, got, ofLag)
	}
	return nil
}
