package staged

import (
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

func withVoters(ids ...int32) *Survey {
	r := threeNodes()
	r.Quorum = &cluster.Quorum{Leader: 2, Voters: ids}
	for _, id := range ids {
		r.Quorum.Replicas = append(r.Quorum.Replicas, cluster.QuorumReplica{ID: id, Directory: types.UUID{byte(id)}, LastCaughtUpMs: r.NowMs})
	}
	return r
}

func TestARemovalAfterWhichFewerFailuresAreSurvivedNeedsAFlag(t *testing.T) {
	dead := withVoters(1, 2, 3)
	dead.Quorum.Replicas[0].LastCaughtUpMs = 1
	for _, c := range []struct {
		r       *Survey
		refused bool
		shows   string
	}{
		{withVoters(1, 2, 3), true, "voters: [1 2 3] -> [2 3]; failures that they survive: 1 -> 0"},
		{withVoters(1, 2, 3, 4, 5), true, "2 -> 1"},
		{withVoters(1, 2, 3, 4), false, "1 -> 1"},
		{withVoters(1, 2), false, "0 -> 0"},
		{withVoters(2, 3, 4), false, "the voters stay [2 3 4]"},
		{dead, false, "1 -> 0"},
	} {
		p := removal()
		err := p.planVoters(c.r)
		if shown := p.Placement.Voters.String(); (err != nil) != c.refused || !strings.Contains(shown, c.shows) {
			t.Errorf("%v: %v, and shows %q", c.r.Quorum.Voters, err, shown)
		}
		p.Placement.FewerVoters = true
		if err := p.planVoters(c.r); err != nil {
			t.Errorf("%v, with the flag: %v", c.r.Quorum.Voters, err)
		}
	}
}

func TestAVoteStaysIfAnotherVoterHasLeftSinceThePlan(t *testing.T) {
	p := removal()
	if err := p.planVoters(withVoters(1, 2, 3, 4)); err != nil {
		t.Fatal(err)
	}
	if o := p.retire(&State{Step: Vote}, withVoters(1, 2, 3)); o.Action == RemoveVote {
		t.Errorf("the order is %+v", o)
	}
	if o := removal().retire(&State{Step: Vote}, withVoters(1, 2, 3)); o.Action != RemoveVote {
		t.Errorf("for a plan that names no voters, the order is %+v", o)
	}
}
