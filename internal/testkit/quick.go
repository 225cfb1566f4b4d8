package testkit

import "testing"

// QuickSettings replace the defaults that suit only production. With them a group forms at once, and the first use of
// an internal topic creates one log instead of fifty. They shorten no timeout, so a slow machine loses no member.
func QuickSettings() []string {
	settings := []string{
		noRebalanceDelay, "group.streams.initial.rebalance.delay.ms=0",
		"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
	}
	for _, group := range []string{"group.consumer.", "group.share.", "group.streams."} {
		settings = append(settings, group+"min.heartbeat.interval.ms=200", group+"heartbeat.interval.ms=200", group+"assignment.interval.ms=0")
	}
	return settings
}

// StartQuickServer starts a new server with QuickSettings and further settings, each KEY=VALUE.
func StartQuickServer(t testing.TB, settings ...string) *Server {
	t.Helper()
	var args []string
	for _, setting := range append(QuickSettings(), settings...) {
		args = append(args, "--set", setting)
	}
	return StartServer(t, "", args...)
}
