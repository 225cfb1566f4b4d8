package handlers

import (
	"context"

	"github.com/tidemark-io/tidemark/internal/node/metadata/quorum"
	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

func decodeRaft(r *network.Request) (any, error) {
	req := &wire.RaftRequest{}
	return req, req.ReadFrom(r.Body)
}

// raft passes the messages of another voter to the quorum.
func (c *Controller) raft(ctx context.Context, r *network.Request, req *wire.RaftRequest) *wire.RaftResponse {
	if err := c.step(ctx, req); err != nil {
		return &wire.RaftResponse{ErrorCode: code(err), ErrorMessage: message(err)}
	}
	c.d.Heard(req.NodeID, r.Conn.Done())
	return &wire.RaftResponse{}
}

func (c *Controller) step(ctx context.Context, req *wire.RaftRequest) error {
	if req.ClusterID != c.d.ClusterID {
		return kerrors.New(kerrors.InconsistentClusterID, "node %d belongs to cluster %s; all nodes must be formatted with the same --cluster-id", c.d.NodeID, c.d.ClusterID)
	}
	for _, b := range req.Messages {
		m, err := quorum.DecodeMessage(b)
		if err == nil {
			err = c.d.Quorum.Step(ctx, m)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
