package registryservice

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/registry"
	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/wait"
)

const (
	// changeTimeout limits a change, with the creation of the topic and all attempts.
	changeTimeout = 12 * time.Second
	// giveWay is how long a broker lets others append after it was first. Without that, one with many changes to make
	// would always be: it learns of its own commit before they do.
	giveWay = 2 * firstRetry
)

// Change is a change of the registry.
type Change struct {
	// Decide returns the records that the change needs in a state, which may be none. It is called again if other
	// records get into the topic first. Its error ends the change.
	Decide func(*registry.State) ([]registry.Record, error)
	// Repeatable means that Decide may be called on a state which already has the records of its last call. That is
	// not so for "delete the latest version".
	Repeatable bool
	// HighestIDs is nil unless the client will learn an id. It returns the id of the last decision, by its context.
	HighestIDs func() map[string]int32
}

// Change returns when the records of the last decision are committed.
func (s *Service) Change(ctx context.Context, c Change) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	if err := s.decideAndCommit(ctx, c); err != nil || c.HighestIDs == nil {
		return err
	}
	if err := s.storeIDs(ctx, c.HighestIDs()); err != nil {
		return registry.Refuse(registry.Unavailable, "the schema is stored, but no controller has confirmed its id: %s; "+
			"send the request again", words(err))
	}
	return nil
}

func (s *Service) decideAndCommit(ctx context.Context, c Change) error {
	at, err := s.catchUp(ctx)
	if err != nil {
		return err
	}
	// Most requests register what exists. They need not wait for their turn.
	records, err := c.Decide(at.state)
	if err != nil || len(records) == 0 {
		return err
	}
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return registry.Refuse(registry.Unavailable, "too many changes wait for topic %s", wire.SchemasTopic)
	}
	return s.commit(ctx, c, at, records)
}

// commit appends the records that were decided on a snapshot, or those of a later decision.
func (s *Service) commit(ctx context.Context, c Change, at *snapshot, records []registry.Record) (err error) {
	open := false // an attempt has had no clear answer
	for retry := firstRetry; ; {
		if now := s.current.Load(); now != at {
			at = now
			if records, err = c.Decide(at.state); err != nil || len(records) == 0 {
				return err
			}
		}
		if err = s.append(ctx, at.position, records); err == nil {
			return nil
		}
		code := kerrors.CodeOf(err)
		unclear := errors.Is(err, errNoAnswer) || code == kerrors.RequestTimedOut || code == kerrors.KafkaStorageError
		open = open || unclear
		switch {
		case code == kerrors.MessageTooLarge || code == kerrors.RecordListTooLarge:
			return registry.Refuse(registry.TooLarge, "topic %s refuses the records: %s", wire.SchemasTopic, words(err))
		case code == kerrors.PolicyViolation && !open:
			return registry.Refuse(registry.NotPermitted, "the registry is in read-only mode: %s", words(err))
		case code == kerrors.OffsetNotAvailable: // another broker was first
			retry = firstRetry
		case unclear && c.Repeatable && code != kerrors.KafkaStorageError || movesOn(code):
			retry = min(2*retry, maxRetry)
		default:
			return notWritten(err, open)
		}
		if wait.Sleep(ctx, rand.N(retry)) != nil {
			return notWritten(err, open)
		}
		if _, unread := s.catchUp(ctx); unread != nil {
			return notWritten(err, open)
		}
	}
}

// movesOn reports whether a refused append may pass once the metadata or this broker's copy has changed.
func movesOn(code kerrors.Code) bool {
	return code == kerrors.NotLeaderOrFollower || code == kerrors.UnknownTopicID ||
		code == kerrors.UnknownTopicOrPartition || code == kerrors.OffsetOutOfRange
}

func notWritten(why error, open bool) error {
	outcome := "nothing was changed"
	if open {
		outcome = "the change may or may not have been made"
	}
	return registry.Refuse(registry.Unavailable, "topic %s cannot be written now: %s; %s",
		wire.SchemasTopic, words(why), outcome)
}

// append makes one attempt to commit records at a position. If there is no topic, it creates one instead.
func (s *Service) append(ctx context.Context, at wire.LogPosition, records []registry.Record) error {
	if at.TopicID.IsZero() {
		s.opts.CreateTopic(ctx)
		if _, exists := s.opts.Image().Topics.ByName(wire.SchemasTopic); !exists {
			return errors.New("it cannot be created, and the broker's log says why; " +
				"it needs as many brokers as offsets.topic.replication.factor")
		}
		return kerrors.New(kerrors.UnknownTopicID, "it has just been created")
	}
	resp, err := s.sendRecords(ctx, at, records)
	if err != nil {
		return err
	}
	// The change is made, whatever this says. It lets the next one begin at the new end, and ends a deleted id here.
	_, _ = s.catchUp(ctx)
	if resp.Contended {
		_ = wait.Sleep(ctx, giveWay)
	}
	return nil
}

// sendRecords asks the leader to append records as one batch, if its log ends at a position.
func (s *Service) sendRecords(
	ctx context.Context, at wire.LogPosition, records []registry.Record,
) (*wire.SchemaLogResponse, error) {
	b := record.NewBuilder(record.BuilderOptions{LeaderEpoch: record.NoLeaderEpoch})
	nowMs := time.Now().UnixMilli()
	for _, r := range records {
		b.Append(nowMs, r.Key, r.Value)
	}
	batch, err := b.Build()
	if err != nil {
		return nil, err
	}
	return s.askLeader(ctx, &wire.SchemaLogRequest{From: at, Batch: batch})
}
