package handlers

import "testing"

func TestTheRegistrysTopicMayNotAllowUncleanElections(t *testing.T) {
	const name = "unclean.leader.election.enable"
	// Without a value, the topic would get the cluster's default.
	if !harmful(name, new("true")) || !harmful(name, nil) || harmful(name, new("False")) {
		t.Errorf("%s must be false, and nothing else", name)
	}
}
