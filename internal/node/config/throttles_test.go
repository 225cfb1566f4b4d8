package config

import "testing"

func TestThrottledReplicas(t *testing.T) {
	for list, want := range map[string]bool{
		"": false, "*": true, " * ": true, "1:2": true, "0:1, 01:002": true, "11:2,1:22,2:1": false, "1:99999999999": false,
	} {
		cfg := ToTopicConfig(Effective(ScopeTopic, Layer{SourceTopic, values("leader.replication.throttled.replicas", list)}))
		if got := cfg.LeaderThrottled.Has(1, 2); got != want || cfg.FollowerThrottled.Has(1, 2) {
			t.Errorf("%q names partition 1 on broker 2: %v, want %v", list, got, want)
		}
	}
}

func TestThrottleOfZeroIsNotUnset(t *testing.T) {
	var s Sections
	Effective(ScopeBroker, Layer{SourceDynamicBroker, values("leader.replication.throttled.rate", "0")}).fill(&s)
	if m := s.Moves; m.LeaderRate == nil || *m.LeaderRate != 0 || m.FollowerRate != nil || m.Rate != 64<<20 {
		t.Errorf("%+v", m)
	}
}
