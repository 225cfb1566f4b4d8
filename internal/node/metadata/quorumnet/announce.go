package quorumnet

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/metadata/quorum"
	"github.com/tidemark-io/tidemark/internal/node/peer"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Announce implements quorum.Transport. It is rare, so it has a connection of its own each time.
func (c *Client) Announce(ctx context.Context, to, self quorum.Voter) (quorum.Lead, error) {
	if to.Address() == "" {
		return quorum.Lead{}, errNoAddress(to)
	}
	req := kmsg.NewPtrUpdateRaftVoterRequest()
	req.ClusterID, req.CurrentLeaderEpoch = &c.opts.ClusterID, -1
	req.VoterID, req.VoterDirectoryID = self.NodeID, self.DirectoryID
	req.KRaftVersionFeature.MaxSupportedVersion = 1
	for _, e := range self.Endpoints {
		req.Listeners = append(req.Listeners, kmsg.UpdateRaftVoterRequestListener{Name: e.Listener, Host: e.Host, Port: uint16(e.Port)})
	}
	channel := c.newChannel(0)
	defer channel.Close()
	channel.SetAddress(to.Address())
	r, err := channel.Try(ctx, req)
	if errors.Is(err, peer.ErrOtherCluster) {
		err = kerrors.InconsistentClusterID
	}
	if err != nil {
		return quorum.Lead{}, err
	}
	resp := r.(*kmsg.UpdateRaftVoterResponse)
	lead := quorum.Lead{Leader: quorum.Voter{NodeID: resp.CurrentLeader.LeaderID}, Epoch: resp.CurrentLeader.LeaderEpoch}
	if resp.CurrentLeader.Host != "" {
		lead.Leader.Endpoints = []types.Endpoint{{Host: resp.CurrentLeader.Host, Port: resp.CurrentLeader.Port}}
	}
	return lead, errorOf(resp.ErrorCode)
}
