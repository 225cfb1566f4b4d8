package quorum

import (
	"errors"
	"fmt"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/wait"
)

// observer follows the log on a node that is no controller (KIP-595). It fetches from the leader
// into the same files as a voter has, and gives the listeners what is below the leader's high
// watermark. It needs no raft. The indexes of its entries mean nothing to other nodes.
type observer struct {
	*Node
	delivered point // the last batch that the listeners have
	leaderHW  int64
	told      Leadership
	compared  bool // with the controller that has answered since the last failure
	rotation  voterRotation
}

// errFetch marks a failure that says nothing about this node. Another fetch may succeed.
var errFetch = errors.New("fetch the metadata log")

// complainEvery is the time between two warnings of an observer that finds no leader.
const complainEvery = 5 * time.Second

func (n *Node) isObserver() bool { return n.opts.Fetcher != nil }

// observe is the loop of an observer.
func (n *Node) observe() error {
	o := observer{Node: n, delivered: n.meta.nearest(0), leaderHW: -1}
	from, quietSince := o.rotation.next(n), time.Now()
	for n.ctx.Err() == nil {
		epoch, began := o.fetchState().LeaderEpoch, time.Now()
		res, err := o.fetch(from)
		if err == nil {
			quietSince = time.Now()
			continue
		}
		if !errors.Is(err, errFetch) {
			return err
		}
		if o.compared = false; time.Since(quietSince) > complainEvery {
			quietSince, err = time.Now(), errors.Join(err, o.doubt)
			n.log.Warn("this broker is not receiving metadata; check that a majority of the controllers is running and reachable", "asked", from.Address(), "err", err)
		}
		from = o.rotation.afterFailure(n, from, res, time.Since(began), res.LeaderEpoch > epoch)
		_ = wait.Sleep(n.ctx, time.Duration(max(n.opts.Config.RetryBackoffMs, 1))*time.Millisecond)
	}
	return ErrClosed
}

// ask asks a voter for what follows last. The request names the newest epoch that this node knows, so a
// leader that was deposed refuses it.
func (o *observer) ask(from Voter, last point, maxBytes int) (FetchResult, error) {
	epoch := o.fetchState().LeaderEpoch
	res, err := o.opts.Fetcher.FetchLog(o.ctx, from, FetchInput{
		FetchOffset: last.end, LastFetchedEpoch: last.epoch, CurrentLeaderEpoch: epoch,
		HighWatermark: o.leaderHW, MaxBytes: maxBytes,
	})
	if kerrors.CodeOf(err) == kerrors.InconsistentClusterID {
		return res, errorf("the controller at %s does not belong to cluster %s, for which %s was formatted: %s",
			from.Address(), o.opts.ClusterID, o.opts.Dir, o.otherClusterAdvice())
	}
	if res.LeaderID >= 0 && res.LeaderEpoch > 0 {
		o.noteLeaderEpoch(res)
	}
	if err != nil {
		o.noteRefusal(res, err, epoch)
		return res, fmt.Errorf("%w: %w", errFetch, err)
	}
	return res, nil
}

// fetch asks a voter for what follows this log, and acts on the answer.
func (o *observer) fetch(from Voter) (FetchResult, error) {
	if !o.compared {
		if res, err := o.compare(from); err != nil {
			return res, err
		}
		o.compared = true
	}
	last, epoch := o.meta.last(), o.fetchState().LeaderEpoch
	res, err := o.ask(from, last, o.opts.Config.FetchMaxBytes)
	if err != nil {
		return res, err
	}
	o.tell(Leadership{Epoch: epoch, LeaderID: res.LeaderID, Address: from.Address()})
	switch {
	case res.Snapshot != nil:
		return res, o.installSnapshot(from, *res.Snapshot)
	case res.Diverging != nil:
		return res, o.truncate(*res.Diverging)
	}
	if err := o.append(last, res.Records); err != nil {
		return res, err
	}
	o.leaderHW = res.HighWatermark // only now is this log known to be a prefix of the leader's
	return res, o.publishCommitted()
}

// noteRefusal chooses the epoch of the next fetch. An epoch counts only if it has a leader: a
// candidate shows its epoch before that is on disk, and may forget it again.
func (o *observer) noteRefusal(res FetchResult, err error, epoch int32) {
	switch {
	case res.LeaderEpoch > epoch && res.LeaderID >= 0:
		o.tell(Leadership{Epoch: res.LeaderEpoch, LeaderID: -1})
	case res.LeaderEpoch > epoch:
		o.tell(Leadership{Epoch: epoch, LeaderID: -1})
	case kerrors.CodeOf(err) == kerrors.UnknownLeaderEpoch && res.LeaderID >= 0:
		// Every leader from the log's last epoch on has what this node knows to be committed.
		o.tell(Leadership{Epoch: o.meta.last().epoch, LeaderID: -1})
	}
}

func (o *observer) tell(l Leadership) {
	if l == o.told {
		return
	}
	o.told = l
	o.mu.Lock()
	o.epoch, o.leaderID = l.Epoch, l.LeaderID
	o.mu.Unlock()
	for _, listener := range o.listeners {
		listener.OnLeadership(l)
	}
}

func (o *observer) append(last point, batches []byte) error {
	var ents []*raftpb.Entry
	for b, err := range record.Batches(batches) {
		if err != nil {
			if len(ents) > 0 {
				break // an answer may end with a part of a batch
			}
			return fmt.Errorf("%w: %w", errFetch, err)
		}
		index, term := last.index+uint64(len(ents))+1, uint64(b.PartitionLeaderEpoch())
		ents = append(ents, &raftpb.Entry{Index: &index, Term: &term, Data: b})
	}
	if len(ents) == 0 {
		return nil
	}
	if _, _, err := joinEntries(ents, last); err != nil {
		return fmt.Errorf("%w: %w", errFetch, err)
	}
	if err := o.appendEntries(ents); err != nil {
		return err
	}
	if err := o.learnVoters(ents); err != nil {
		return err
	}
	return o.makeDurable()
}

// truncate removes the batches that the leader cannot have: those of a later epoch than the
// one it names, and those beyond that epoch's end. The next fetch shows whether that was all.
func (o *observer) truncate(leader EpochEnd) error {
	p := o.meta.last()
	for p.epoch > leader.Epoch || p.end > leader.EndOffset {
		if p.index <= max(o.delivered.index, o.committed.index) {
			return errorf("%w: its epoch %d ends at offset %d, and %s has epoch %d up to offset %d. %s",
				ErrHistoryDiffers, leader.Epoch, leader.EndOffset, o.dir, p.epoch, p.end, lostHistory)
		}
		p = o.meta.nearest(p.index - 1)
	}
	if err := o.outlast("metadata log", func() error { return o.meta.truncate(p) }); err != nil {
		return errorf("truncate the metadata log: %w", err)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.durableEnd.Store(p.end)
	o.history.truncate(p.index + 1)
	o.voters = o.history.latest()
	return nil
}

// installSnapshot replaces the log with the leader's snapshot.
func (o *observer) installSnapshot(from Voter, id SnapshotID) error {
	if id.Offset < o.committed.end || id.Offset <= o.delivered.end {
		return fmt.Errorf("%w: the leader offers snapshot %s, and this node is at offset %d already. %s", errFetch, id.name(), o.committed.end, lostHistory)
	}
	p := point{uint64(id.Offset), id.Offset, id.Epoch}
	// The index is invented. If this node was a controller once, it cannot be one again with this log.
	if err := o.outlast(durableEndFile, func() error { return o.removeMark(durableEndFile) }); err != nil {
		return errorf("%w", err)
	}
	o.snaps.writeMu.Lock()
	err := o.download(o.ctx, from, p)
	o.snaps.writeMu.Unlock()
	if err != nil {
		return fmt.Errorf("%w: %w", errFetch, err)
	}
	r, err := o.restartAt(p)
	if err != nil {
		return err
	}
	o.delivered = p
	o.restartVoters(p.index, r.control)
	return o.giveSnapshot(r)
}

func (o *observer) publishCommitted() error {
	upTo, ok := o.meta.boundary(min(o.leaderHW, o.meta.last().end))
	if ok {
		o.noteCommitted(upTo)
	}
	if ok && upTo.end == o.leaderHW {
		o.behindRecord.Store(false)
	}
	for ok && o.delivered.index < upTo.index {
		ents, err := o.meta.Entries(o.delivered.index+1, upTo.index+1, scanBytes)
		if err != nil {
			return errorf("read the metadata log at offset %d: %w", o.delivered.end, err)
		}
		o.delivered = o.meta.nearest(ents[len(ents)-1].GetIndex())
		if err := o.publish(ents, upTo.end); err != nil {
			return err
		}
	}
	return nil
}
