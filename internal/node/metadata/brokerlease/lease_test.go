package brokerlease

import (
	"testing"

	"pgregory.net/rapid"
)

func TestLeaseCountsFromTheSendingOfAHeartbeat(t *testing.T) {
	grant := func(sentMs int64) Grant { return Grant{SentMs: sentMs, LengthMs: 1500, IntervalMs: 250} }
	healthy := Lease{}.Renewed(10, grant(0)).Renewed(260, grant(250))
	paused := healthy.Renewed(3500, grant(500)) // the answer has waited in a socket
	back := paused.Renewed(3510, grant(3500))
	calm := back
	for nowMs := int64(3750); nowMs <= 3510+shakyMs; nowMs += 250 {
		calm = calm.Renewed(nowMs, grant(nowMs))
	}
	for _, tc := range []struct {
		name  string
		lease Lease
		nowMs int64
		want  State
	}{
		{"never granted", Lease{}, 0, Expired},
		{"renewed on time", healthy, 999, Steady},
		{"a renewal is overdue", healthy, 1000, Shaky},
		{"run out", healthy, 1750, Expired},
		{"an old answer", paused, 3500, Expired},
		{"just back", back, 3510, Shaky},
		{"back for long", calm, 3510 + shakyMs, Steady},
	} {
		if got := tc.lease.State(tc.nowMs); got != tc.want {
			t.Errorf("%s: state %d, want %d", tc.name, got, tc.want)
		}
	}
}

// Answers may come late and in any order.
func TestPropertyLeaseNeverOutlastsItsGrants(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var l Lease
		var nowMs, lastEndMs int64
		for range 30 {
			nowMs += rapid.Int64Range(0, 3000).Draw(t, "passed")
			if holds := l.State(nowMs) != Expired; holds != (nowMs < lastEndMs) {
				t.Fatalf("at %d the lease holds: %t; the grants end at %d", nowMs, holds, lastEndMs)
			}
			g := Grant{SentMs: rapid.Int64Range(0, nowMs).Draw(t, "sent"), LengthMs: rapid.Int64Range(1, 9000).Draw(t, "length"), IntervalMs: 250}
			l = l.Renewed(nowMs, g)
			lastEndMs = max(lastEndMs, g.SentMs+g.LengthMs)
		}
	})
}
