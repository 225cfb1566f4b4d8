package line

import (
	"fmt"

	"github.com/tidemark-io/tidemark/consumer/beacon"
	"github.com/tidemark-io/tidemark/internal/extension/finding"
	"github.com/tidemark-io/tidemark/internal/ops/boundary"
)

// This file is about records that the commit has passed although they are not done.

// readTallies copies what the consumer has left behind. nowMs is by its clock. That stays true
// however old the beacon is.
func (l *Line) readTallies(b *beacon.Beacon, nowMs int64) {
	if expired := b.Expired.Recent(nowMs); expired.Count > 0 {
		l.ExpiredEarlier = boundary.At(expired.Count)
	}
	if aside := b.SetAside.Recent(nowMs); aside.Count > 0 {
		l.SetAside = boundary.At(aside.Count)
		l.SetAsideAgeMs = boundary.At(max(0, nowMs-aside.LastMs))
	}
}

// AllExpired counts the offsets that were deleted unfinished, above the commit and below it. Once the ledger has the
// loss, all views show its count, even if the log start has moved since its last sample.
func (l *Line) AllExpired() Offset {
	if n := l.Lost(finding.RecordsExpired); n > 0 && l.Expired.Present() {
		return boundary.At(n)
	}
	earlier, ok := l.ExpiredEarlier.Get()
	if !ok {
		return l.Expired
	}
	above, _ := l.Expired.Get()
	return boundary.At(max(earlier, earlier+above)) // anybody can write a beacon, and the sum may overflow
}

// quarantine returns the finding about quarantined records. A source of effects knows which of them
// were redriven since, so it goes before the consumer's count.
func (l *Line) quarantine() (f Finding, found bool) {
	if l.Ledger != nil {
		return Finding{Word: Quarantined, N: boundary.At(l.Ledger.InQuarantine)}, l.Ledger.InQuarantine > 0
	}
	return Finding{Word: Quarantined, N: l.SetAside, AgeMs: l.SetAsideAgeMs}, l.SetAside.Present()
}

// raiseRetention names no cause, because a log start does not show whether retention or DeleteRecords has moved it.
const raiseRetention = "Unless somebody deleted the records, raise the retention"

// adviseOnExpiry is about records that were deleted before their commit.
func (l *Line) adviseOnExpiry() string {
	switch {
	case l.hasLoss(finding.RecordsExpired):
		return l.adviseOnLoss(finding.RecordsExpired)
	case l.Queue != nil:
		return "unfinished records were deleted, and the share group has moved past them. " + raiseRetention
	case l.Expired.OrZero() == 0:
		return fmt.Sprintf("the consumer skipped %v offsets that had been deleted. Find out what was lost "+
			"(tidemark reconcile %s). %s. This finding clears after an hour", l.ExpiredEarlier, l.Topic, raiseRetention)
	case l.MayBeMarker:
		return fmt.Sprintf("offset %v is gone from the log. On a transactional topic it may have been only a transaction marker, and then "+
			"nothing is lost. Commit %v or later to end the finding", l.Committed, l.LogStart)
	}
	return fmt.Sprintf("the log no longer has %s. Reset the group to %v or later. %s", Offsets(l.Committed.OrZero(), l.LogStart.OrZero()-1), l.LogStart, raiseRetention)
}
