package replica

import (
	"errors"
	"time"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/node/replica/mirror"
	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// loadTimeout is how long a load waits for the in-sync replicas. Its sender repeats it.
const loadTimeout = 5 * time.Second

// Load appends to a topic that is being restored from a restore point. It calls done once, and as for acks=-1.
func (m *Manager) Load(load mirroring.Load, done func(mirroring.Loaded, error)) {
	mi, v, err := m.restoring(load)
	var loaded mirroring.Loaded
	if err == nil {
		loaded, err = mi.load(load, v)
	}
	if errors.Is(err, ErrStepIsLate) {
		err = kerrors.NotLeaderOrFollower
	}
	if err != nil {
		done(loaded, err)
		return
	}
	op := &ackOp{
		p: mi.p, append: partition.Append{NextOffset: loaded.End, Reign: v.Reign, Acks: -1}, code: kerrors.RequestTimedOut,
		done: func(err error) { done(loaded, err) },
	}
	m.produces.TryCompleteOrWatch(op, loadTimeout, mi.p)
}

// restoring returns the partition of a load, if this broker leads it and its topic is being restored.
func (m *Manager) restoring(load mirroring.Load) (Mirror, *view, error) {
	id, err := types.ParseUUID(load.TopicID)
	if err != nil || id.IsZero() {
		return Mirror{}, nil, kerrors.New(kerrors.InvalidRequest, "a load needs the id of its topic")
	}
	p, code := m.lookup(types.TopicIDPartition{Topic: load.Topic, TopicID: id, Partition: load.Partition}, kerrors.UnknownTopicID)
	if code != kerrors.None {
		return Mirror{}, nil, code
	}
	v := p.view.Load()
	if code := v.leading(-1); code != kerrors.None {
		return Mirror{}, nil, code
	}
	if s := p.mirror.Load(); s != nil {
		if _, isRestoring := s.RestorePointMs(); isRestoring {
			return p.asMirror(v, s), v, nil
		}
	}
	return Mirror{}, nil, kerrors.New(kerrors.PolicyViolation, "topic %s is not being restored", load.Topic)
}

// load takes steps until the log has all batches.
func (mi Mirror) load(load mirroring.Load, v *view) (mirroring.Loaded, error) {
	for {
		local, err := mi.Local()
		if err != nil {
			return mirroring.Loaded{}, err
		}
		step, err := mirror.NextOfLoad(load, local, mi.epoch)
		if err != nil {
			return mirroring.Loaded{}, err
		}
		if step.Action == mirror.Nothing {
			return mi.loaded(v), nil
		}
		end, err := mi.Apply(step)
		if err == nil && end <= local.End {
			err = kerrors.New(kerrors.InvalidRecord, "the log takes no batch after offset %d", end)
		}
		if err != nil {
			return mirroring.Loaded{}, err
		}
	}
}

// loaded returns the log end, and the transactions that are open there. No other load comes between the two.
func (mi Mirror) loaded(v *view) mirroring.Loaded {
	mi.p.following.Lock()
	defer mi.p.following.Unlock()
	loaded := mirroring.Loaded{End: v.log.LogEndOffset()}
	for _, e := range v.log.Producers().InTransaction() {
		open := mirroring.OpenTransaction{ProducerID: e.ProducerID, ProducerEpoch: e.Epoch, FirstOffset: e.CurrentTxnFirstOffset}
		loaded.Open = append(loaded.Open, open)
	}
	return loaded
}
