package config

import (
	"slices"
	"strings"
	"testing"
)

func TestVotersThatCannotBeReachedAreNamed(t *testing.T) {
	for _, c := range []struct{ listeners, voters, want string }{
		{":9093", "1@a:9093,2@a:9093,3@A.:9093", "voters 1, 2 and 3 have the same address, a:9093"},
		{":9093", "1@a:9093,2@localhost:1,3@127.0.0.1:1", "voters 2 and 3 have the same address"},
		{":9093", "1@a:9093,2@[::1]:1,3@[0::01]:1", "voters 2 and 3 have the same address"},
		{":9093", "1@a:9093,2@b:0", "voter 2 has no fixed port"},
		{":9093", "1@a:9093,2@box:9093", "voter 2 has the address of this node"},
		{"10.0.0.2:9093", "1@10.0.0.1:9093,2@10.0.0.2:9093", "voter 2 has the address of this node"},
		{":9093", "1@localhost:9092,2@b:9092", "voter 1 has the address of this node's listener PLAINTEXT"},

		{":9093", "1@box:9093,2@b:9093,3@c:9093", ""},
		{":9093", "1@localhost:9093,2@localhost:9193", ""},
		{"127.0.0.1:9093", "1@127.0.0.1:9093,2@127.0.0.2:9093", ""},
		{":9093", "1@proxy:1,2@proxy:2", ""},
		{":9093", "1@localhost:9092", ""},
	} {
		// A start must go on: the other voters may be a majority.
		got := mustLoad(t, ServerSources{HostName: "box", Set: []string{
			"listeners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://" + c.listeners, "controller.quorum.voters=" + c.voters,
		}})
		warns := slices.ContainsFunc(got.Warnings, func(w string) bool { return strings.HasPrefix(w, "controller.quorum.voters") })
		if isWrong := c.want != ""; (got.WrongVoters != nil) != isWrong || warns != isWrong || isWrong && !strings.Contains(got.WrongVoters.Error(), c.want) {
			t.Errorf("%s: %v, warnings %q; want %q", c.voters, got.WrongVoters, got.Warnings, c.want)
		}
	}
	_, err := ParseInitialControllers("1@a:1:MvDxzVmcRsaTz33bUuRU6A,2@a:1:07R5amHmR32VDA6jHkGbTA")
	checkError(t, "--initial-controllers", err, "voters 1 and 2 have the same address")
}
