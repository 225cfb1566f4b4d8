package wire

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/apis"
)

// identityTag is a tagged field of ApiVersions, with which a node finds out whom it has reached. The request has the
// asker's cluster id, and the response a node id. So a stranger, who needs no login to ask, learns neither id.
const identityTag = 10_042

// OtherCluster is the answer of a node that belongs to another cluster than the asker.
const OtherCluster int32 = -1

// AskIdentity makes a request ask which node of a cluster answers it.
func AskIdentity(req *kmsg.ApiVersionsRequest, clusterID string) {
	req.UnknownTags.Set(identityTag, []byte(clusterID))
}

// TellIdentity answers the question of AskIdentity, if the request has it. req may be nil.
func TellIdentity(req *kmsg.ApiVersionsRequest, resp *kmsg.ApiVersionsResponse, clusterID string, nodeID int32) {
	if req == nil {
		return
	}
	asked, found := apis.FindTag(&req.UnknownTags, identityTag)
	if !found {
		return
	}
	if string(asked) != clusterID {
		nodeID = OtherCluster
	}
	apis.Number(identityTag).Set(&resp.UnknownTags, int64(nodeID))
}

// Identity returns the id of the node that has answered, or OtherCluster. It returns false if the node has not told.
func Identity(resp *kmsg.ApiVersionsResponse) (nodeID int32, told bool) {
	const untold = -2
	id := apis.Number(identityTag).Or(&resp.UnknownTags, untold)
	return int32(id), id > untold && id == int64(int32(id))
}
