package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Observer returns a node that follows the metadata without a vote, or nil if the leader knows none with that id.
func (q *Quorum) Observer(id int32) *QuorumReplica {
	observers := q.Replicas[len(q.Voters):]
	if i := slices.IndexFunc(observers, func(r QuorumReplica) bool { return r.ID == id }); i >= 0 {
		return &observers[i]
	}
	return nil
}

// Static reports whether the voters come from controller.quorum.voters (kraft.version 0).
func (q *Quorum) Static() bool { return len(q.Voters) > 0 && q.Replicas[0].Directory.IsZero() }

// changeTimeout is what a request to change the voters gives the controller.
const changeTimeout = 10 * time.Second

// AddVoter gives a controller that follows the metadata a vote (KIP-853). Apache Kafka needs its listeners, and
// Tidemark knows them.
func (r *Reader) AddVoter(ctx context.Context, observer QuorumReplica, listeners []kmsg.AddRaftVoterRequestListener) error {
	req := kmsg.NewPtrAddRaftVoterRequest()
	req.VoterID, req.VoterDirectoryID, req.Listeners = observer.ID, observer.Directory, listeners
	req.TimeoutMillis = int32(changeTimeout.Milliseconds())
	resp, err := req.RequestWith(ctx, once{r})
	if err != nil {
		return Failed(err, "add voter %d", observer.ID)
	}
	return Refused(resp.ErrorCode, resp.ErrorMessage, "add voter %d", observer.ID)
}

// UpgradeVoters raises kraft.version to 1, after which the metadata log has the voters.
func (r *Reader) UpgradeVoters(ctx context.Context) error {
	req := kmsg.NewPtrUpdateFeaturesRequest()
	req.TimeoutMillis = int32(changeTimeout.Milliseconds())
	req.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: "kraft.version", MaxVersionLevel: 1, UpgradeType: 1}}
	resp, err := req.RequestWith(ctx, once{r})
	if err != nil {
		return Failed(err, "upgrade the voters")
	}
	for _, one := range resp.Results { // before version 2
		if resp.ErrorCode == 0 {
			resp.ErrorCode, resp.ErrorMessage = one.ErrorCode, one.ErrorMessage
		}
	}
	return Refused(resp.ErrorCode, resp.ErrorMessage, "upgrade the voters")
}
