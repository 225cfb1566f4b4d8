package partition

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
		want  LeaseState
	}{
		{"never granted", Lease{}, 0, LeaseExpired},
		{"renewed on time", healthy, 999, LeaseSteady},
		{"a renewal is overdue", healthy, 1000, LeaseShaky},
		{"run out", healthy, 1750, LeaseExpired},
		{"an old answer", paused, 3500, LeaseExpired},
		{"just back", back, 3510, LeaseShaky},
		{"back for long", calm, 3510 + shakyMs, LeaseSteady},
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
			if holds := l.State(nowMs) != LeaseExpired; holds != (nowMs < lastEndMs) {
				t.Fatalf("at %d the lease holds: %t; the grants end at %d", nowMs, holds, lastEndMs)
			}
			g := Grant{SentMs: rapid.Int64Range(0, nowMs).Draw(t, "sent"), LengthMs: rapid.Int64Range(1, 9000).Draw(t, "length"), IntervalMs: 250}
			l = l.Renewed(nowMs, g)
			lastEndMs = max(lastEndMs, g.SentMs+g.LengthMs)
		}
	})
}

func TestAcksOneNeedsALeaseOrTheHighWatermark(t *testing.T) {
	for _, tc := range []struct {
		name          string
		replicas, isr []int32
		retire        bool
		least         LeaseState // that acknowledges a record above the high watermark
		confirmed     bool       // by follower 2 alone
	}{
		{name: "the only replica", replicas: []int32{1}, isr: []int32{1}, least: LeaseExpired, confirmed: true},
		{name: "all in sync", replicas: []int32{1, 2, 3}, isr: []int32{1, 2, 3}, least: LeaseSteady},
		{name: "two in sync", replicas: []int32{1, 2, 3}, isr: []int32{1, 2}, least: LeaseSteady, confirmed: true},
		{name: "too few in sync", replicas: []int32{1, 2, 3}, isr: []int32{1}, least: LeaseShaky},
		{name: "retiring", replicas: []int32{1, 2, 3}, isr: []int32{1, 2, 3}, retire: true, least: LeaseSteady + 1},
	} {
		for _, strict := range []bool{false, true} {
			c := New(Config{NodeID: 1, MinISR: 2, Strict: strict}, 0)
			c.BecomeLeader(0, State{Leader: 1, Replicas: tc.replicas, ISR: tc.isr}, LogEnds{})
			if tc.retire {
				c.Retire()
			}
			v, a := c.View(), Append{Acks: 1, NextOffset: 1}
			for lease := LeaseExpired; lease <= LeaseSteady; lease++ {
				alone, _ := v.Acked(a, Reached{Durable: 1, Lease: lease})
				committed, _ := v.Acked(a, Reached{Durable: 1, HighWatermark: 1, Lease: lease})
				if alone != (lease >= tc.least) || !committed {
					t.Errorf("%s, strict %t, state %d: acknowledged alone %t, when committed %t", tc.name, strict, lease, alone, committed)
				}
			}
			if got := c.Confirmed(func(id int32) bool { return id == 2 }); got != tc.confirmed {
				t.Errorf("%s: confirmed is %t", tc.name, got)
			}
		}
	}
}

func TestStrictAcksOneWaitsUntilTheRecordIsSentToTheHeir(t *testing.T) {
	c := New(Config{NodeID: 2, MinISR: 2, Strict: true, StallTimeMaxMs: 1000, LagTimeMaxMs: 30_000}, 0)
	c.BecomeLeader(0, State{Leader: 2, Replicas: []int32{2, 4, 3, 1}, ISR: []int32{1, 2, 3}}, LogEnds{})
	c.LocalAppended(0, 1)
	c.LocalDurable(0, 1)
	acked := func(delivered int64) bool {
		v := c.View()
		done, _ := v.Acked(Append{Acks: 1, NextOffset: 1}, Reached{Durable: 1, Delivered: delivered, Lease: LeaseSteady})
		return done
	}
	if heir := c.View().Heir; heir != 3 || acked(0) || !acked(1) {
		t.Errorf("the heir is %d; acknowledged before sending %t, after it %t", heir, acked(0), acked(1))
	}
	c.Tick(100)
	c.Tick(1200)
	if !acked(0) {
		t.Error("acks=1 waits for a follower that has stalled")
	}
}
