package quorumnet

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/metadata/quorum"
	"github.com/tidemark-io/tidemark/internal/node/peer"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// fetchWaitMs is how long the leader may hold a Fetch (KafkaRaftClient.MAX_FETCH_WAIT_MS).
const fetchWaitMs = 500

var errNoPartition = errors.New("the answer is not about the metadata log")

func errNoAddress(v quorum.Voter) error {
	return fmt.Errorf("the address of controller %d is not known", v.NodeID)
}

// ask takes the answer of any controller of the cluster at the address of v, since the settings of a broker only say
// where to ask, and the answer says who leads.
func (c *Client) ask(ctx context.Context, v quorum.Voter, req kmsg.Request) (kmsg.Response, error) {
	if v.Address() == "" {
		return nil, errNoAddress(v)
	}
	c.fetches.SetAddress(v.Address())
	return c.fetches.Try(ctx, req)
}

// hangUp lets the next fetch dial anew. A controller that has refused one may not be the one that its address stands for.
func (c *Client) hangUp() { c.fetches.SetAddress("") }

// FetchLog implements quorum.Fetcher.
//
// INCONSISTENT_CLUSTER_ID ends the node, so it is returned only as long as this node may be the one that is wrong. Once
// it has met its cluster, it is the address that has changed hands.
func (c *Client) FetchLog(ctx context.Context, from quorum.Voter, in quorum.FetchInput) (quorum.FetchResult, error) {
	res, err := c.fetchLog(ctx, from, in)
	if err == nil {
		c.hasFetched.Store(true)
		return res, nil
	}
	c.hangUp()
	isOtherCluster := errors.Is(err, peer.ErrOtherCluster) || kerrors.CodeOf(err) == kerrors.InconsistentClusterID
	switch {
	case !isOtherCluster:
		return res, err
	case c.hasFetched.Load():
		return res, fmt.Errorf("the controller at %s: %w", from.Address(), peer.ErrOtherCluster)
	}
	return res, kerrors.InconsistentClusterID
}

func (c *Client) fetchLog(ctx context.Context, from quorum.Voter, in quorum.FetchInput) (quorum.FetchResult, error) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset, p.LastFetchedEpoch, p.CurrentLeaderEpoch = in.FetchOffset, in.LastFetchedEpoch, in.CurrentLeaderEpoch
	p.HighWatermark, p.ReplicaDirectoryID = in.HighWatermark, c.opts.DirectoryID
	req := kmsg.NewPtrFetchRequest()
	req.ClusterID, req.ReplicaID, req.ReplicaState.ID = &c.opts.ClusterID, c.opts.NodeID, c.opts.NodeID
	req.MaxWaitMillis, req.MaxBytes = fetchWaitMs, int32(in.MaxBytes)
	req.Topics = []kmsg.FetchRequestTopic{{
		Topic: types.ClusterMetadataTopic, TopicID: types.MetadataTopicID, Partitions: []kmsg.FetchRequestTopicPartition{p},
	}}
	r, err := c.ask(ctx, from, req)
	if err != nil {
		return quorum.FetchResult{}, err
	}
	return fetchResult(r.(*kmsg.FetchResponse))
}

func fetchResult(resp *kmsg.FetchResponse) (quorum.FetchResult, error) {
	if resp.ErrorCode != 0 || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return quorum.FetchResult{}, cmp.Or(errorOf(resp.ErrorCode), errNoPartition)
	}
	p := resp.Topics[0].Partitions[0]
	out := quorum.FetchResult{
		Records: p.RecordBatches, HighWatermark: p.HighWatermark, LogStartOffset: p.LogStartOffset,
		LeaderID: p.CurrentLeader.LeaderID, LeaderEpoch: p.CurrentLeader.LeaderEpoch,
	}
	if d := p.DivergingEpoch; d.EndOffset >= 0 {
		out.Diverging = &quorum.EpochEnd{Epoch: d.Epoch, EndOffset: d.EndOffset}
	}
	if s := p.SnapshotID; s.EndOffset >= 0 {
		out.Snapshot = &quorum.SnapshotID{Offset: s.EndOffset, Epoch: s.Epoch}
	}
	for _, b := range resp.Brokers {
		if b.NodeID == out.LeaderID {
			out.LeaderEndpoints = []types.Endpoint{{Host: b.Host, Port: b.Port}}
		}
	}
	return out, errorOf(p.ErrorCode)
}

// FetchSnapshot implements quorum.Transport.
func (c *Client) FetchSnapshot(ctx context.Context, from quorum.Voter, id quorum.SnapshotID, position int64, maxBytes int) (data []byte, totalBytes int64, err error) {
	p := kmsg.NewFetchSnapshotRequestTopicPartition()
	p.SnapshotID.EndOffset, p.SnapshotID.Epoch, p.Position = id.Offset, id.Epoch, position
	p.CurrentLeaderEpoch = -1 // a snapshot is committed, whoever leads
	req := kmsg.NewPtrFetchSnapshotRequest()
	req.ClusterID, req.ReplicaID, req.MaxBytes = &c.opts.ClusterID, c.opts.NodeID, int32(maxBytes)
	req.Topics = []kmsg.FetchSnapshotRequestTopic{{Topic: types.ClusterMetadataTopic, Partitions: []kmsg.FetchSnapshotRequestTopicPartition{p}}}
	r, err := c.ask(ctx, from, req)
	if err != nil {
		return nil, 0, err
	}
	resp := r.(*kmsg.FetchSnapshotResponse)
	if resp.ErrorCode != 0 || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil, 0, cmp.Or(errorOf(resp.ErrorCode), errNoPartition)
	}
	chunk := resp.Topics[0].Partitions[0]
	if chunk.ErrorCode != 0 {
		c.hangUp()
	}
	return chunk.Bytes, chunk.Size, errorOf(chunk.ErrorCode)
}
