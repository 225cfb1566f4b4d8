package quorum

import (
	"context"

	"go.etcd.io/raft/v3/raftpb"
)

// Transport carries raft messages between voters. Send must not block: it drops a message
// it cannot queue, and raft sends again. The receiving side passes messages to Node.Step.
type Transport interface {
	Send(to Voter, m *raftpb.Message)
	// FetchSnapshot reads up to maxBytes of another voter's snapshot, starting at
	// position. It also returns the size of the whole snapshot.
	FetchSnapshot(ctx context.Context, from Voter, id SnapshotID, position int64, maxBytes int) (data []byte, totalBytes int64, err error)
	// Announce returns what Announced returns on another controller. It gives up on one that
	// does not answer.
	Announce(ctx context.Context, to, self Voter) (Lead, error)
}

// Lead names the leader of an epoch. Its node id is -1 if none is known.
type Lead struct {
	Leader Voter
	Epoch  int32
}

// Fetcher reads the log of a voter for an observer.
type Fetcher interface {
	// FetchLog returns what ReadLog returns on the voter. It waits a while if there is
	// nothing new, and gives up on a voter that does not answer.
	FetchLog(ctx context.Context, from Voter, in FetchInput) (FetchResult, error)
}
