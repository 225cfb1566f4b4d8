package outbox

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/consumer"
	"github.com/tidemark-io/tidemark/consumer/internal/sqlstore"
	"github.com/tidemark-io/tidemark/internal/wait"
)

// PublisherOptions configure a Publisher. The value in parentheses is the default of a
// field that is zero.
type PublisherOptions struct {
	// Brokers is required.
	Brokers []string
	// Options are added to the options of the Kafka client, for example TLS, SASL or the
	// client id. Do not set options for producing: this package does.
	Options []kgo.Opt
	// RoundRows and RoundBytes bound one round (500 and 800,000; at most 1,000,000 bytes,
	// which a topic takes by default). A row that is larger than RoundBytes is sent alone.
	RoundRows  int
	RoundBytes int
	// Lease is how long other publishers wait after this one has died (10 s). A round
	// that is not acknowledged after half of it is given up, and so is a call to the
	// database after all of it.
	Lease time.Duration
	// Poll is how often an empty table is read (200 ms).
	Poll time.Duration
	// MaxAttempts is how often a row is tried that was refused for a reason that may
	// pass, such as an unknown topic or a missing permission (5). Then it is poison. A
	// row that can never be accepted, such as a message that is too large, is poison when
	// it was refused once while sent alone.
	MaxAttempts int
	// Logger logs what an operator should know (slog.Default).
	Logger *slog.Logger
}

func (o PublisherOptions) withDefaults() PublisherOptions {
	def := func(v *int, d int) {
		if *v <= 0 {
			*v = d
		}
	}
	def(&o.RoundRows, 500)
	def(&o.RoundBytes, 800_000)
	o.RoundBytes = min(o.RoundBytes, 1_000_000)
	def(&o.MaxAttempts, 5)
	if o.Lease <= 0 {
		o.Lease = 10 * time.Second
	}
	if o.Poll <= 0 {
		o.Poll = 200 * time.Millisecond
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	return o
}

// Publisher sends the messages of one outbox to Kafka. You may run several for the same
// outbox; only one of them works at a time.
type Publisher struct {
	box   *Outbox
	o     PublisherOptions
	owner string
	dial  dialer
	// renewed is a time shortly before the lease was last extended. listed is when the
	// ends of the logs were last read. Both are by this process's clock.
	renewed, listed time.Time
	// expiresMs is the end of the lease as this publisher last stored it, by the database's clock.
	expiresMs int64
	// paused says until when the rows of a topic wait that refused one.
	paused map[string]time.Time
}

// NewPublisher returns a publisher for the outbox. Call Run to start it.
func NewPublisher(box *Outbox, o PublisherOptions) (*Publisher, error) {
	if len(o.Brokers) == 0 {
		return nil, errors.New("a publisher needs brokers")
	}
	dial, err := dialerOf(o)
	if err != nil {
		return nil, err
	}
	return &Publisher{box: box, o: o.withDefaults(), owner: newOwner(), dial: dial, paused: map[string]time.Time{}}, nil
}

// errUnsettled means that it is not known whether the rows of a round are in the log. The
// publisher then starts again with recover.
var errUnsettled = errors.New("the fate of a round is not known")

// Run publishes messages until ctx ends, and then finishes the current round. It retries
// for ever when the database or the cluster fails. It always returns nil.
func (p *Publisher) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		held, err := p.acquire(ctx)
		if err == nil && held {
			err = p.term(ctx)
		}
		if err != nil && ctx.Err() == nil {
			p.o.Logger.Warn("outbox publisher starts over", "scope", p.box.scope, "error", err)
		}
		if err != nil || !held {
			_ = wait.Sleep(ctx, max(p.o.Poll, p.o.Lease/20))
		}
	}
	return nil
}

// term publishes messages while this publisher holds the lease. It ends with an error
// when the lease is lost, or when it is not known whether a round is in the log.
func (p *Publisher) term(ctx context.Context) error {
	cl, err := p.client()
	if err != nil {
		return err
	}
	defer cl.Close()
	b, err := p.recover(ctx, cl)
	if err != nil {
		return err
	}
	for ctx.Err() == nil {
		round, err := p.claim(ctx, cl, b)
		if err != nil {
			return err
		}
		if len(round) == 0 {
			_ = wait.Sleep(ctx, p.o.Poll)
			continue
		}
		// Finish the round even if ctx ends now. After a normal stop, nothing has to be
		// searched in the log.
		results := p.send(context.WithoutCancel(ctx), cl, round)
		if err := p.settle(context.WithoutCancel(ctx), b, results); err != nil {
			return err
		}
		forget(cl, b, results)
	}
	return p.resign(context.WithoutCancel(ctx))
}

// forget drops what is known of topics that were deleted and created again. Otherwise
// franz-go would go on with the old topic id, and all rows of the topic would be refused.
// The ends of the old log are of no use either.
func forget(cl *sender, b ends, results []sent) {
	for _, s := range results {
		if topic := s.row.Message.Topic; errors.Is(s.err, kerr.UnknownTopicID) {
			cl.PurgeTopicsFromProducing(topic)
			delete(b, topic)
		}
	}
}

func (p *Publisher) client() (*sender, error) {
	s := &sender{}
	opts := append(slices.Clone(p.o.Options),
		kgo.SeedBrokers(p.o.Brokers...),
		kgo.DialTLSConfig(nil), // the dialer uses the TLS settings
		kgo.Dialer(s.dial(p.dial, p.o.Lease/2)),
		kgo.WithHooks(s),
		kgo.AlwaysRetryEOF(), // do not take a broker that stops for a wrong security setting
		kgo.RequiredAcks(kgo.AllISRAcks()),
		// Send one batch per partition and round. A broker appends a batch completely or
		// not at all, so a refused row cannot be overtaken by a later one of its key.
		kgo.ManualFlushing(),
		kgo.MaxBufferedRecords(p.o.RoundRows+1),
		// RoundBytes bounds a batch of several rows. About a single large one the broker decides, by the
		// topic's max.message.bytes and after compression.
		kgo.ProducerBatchMaxBytes(2*maxMessageBytes),
		kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil)),
		// The round waits for the answer about a missing topic. With the default of 5 s
		// between two requests for metadata it came later than half a lease.
		kgo.UnknownTopicRetries(2),
		kgo.MetadataMinAge(50*time.Millisecond),
		kgo.ProduceRequestTimeout(max(p.o.Lease/4, 100*time.Millisecond)),
	)
	var err error
	s.Client, err = kgo.NewClient(opts...)
	return s, err
}

// sent is the result of sending a row. record is nil if it is not known whether the row
// is in the log.
type sent struct {
	row    Row
	record *kgo.Record
	err    error
}

// send sends a round and waits for the answers, at most until half of the lease has
// passed since it was renewed. If an answer is missing then, it closes the client, so
// that nothing of the round is sent after send has returned.
func (p *Publisher) send(ctx context.Context, cl *sender, round []Row) []sent {
	limit := p.renewed.Add(p.o.Lease / 2)
	cl.limit.Store(&limit)
	cl.open.Store(0) // every request of the previous round was answered
	ctx, cancel := context.WithDeadline(ctx, limit)
	defer cancel()
	type answer struct {
		i   int
		r   *kgo.Record
		err error
	}
	answers := make(chan answer, len(round))
	results := make([]sent, len(round))
	var placing sync.WaitGroup
	placing.Add(len(round))
	for i, row := range round {
		results[i] = sent{row: row}
		m := row.Message
		headers := append(slices.Clone(m.Headers), kgo.RecordHeader{Key: consumer.HeaderEventID, Value: []byte(m.ID)})
		record := &kgo.Record{Topic: m.Topic, Key: m.Key, Value: m.Value, Headers: headers}
		placed := sync.OnceFunc(placing.Done)
		record.Context = context.WithValue(context.WithoutCancel(ctx), placedKey{}, placed)
		cl.Produce(record.Context, record, func(r *kgo.Record, err error) {
			answers <- answer{i, r, err}
			placed()
		})
	}
	awaitPlacing(&placing, time.Until(limit)/2)
	cl.flush(ctx) // rows that are not flushed in time have no answer
	missing := len(round)
	for more := true; more; {
		select {
		case a := <-answers:
			// A refusal proves that the row is not in the log only if every request was
			// answered. If an answer was lost, franz-go sends the batch again, and the
			// first request may have appended it.
			if a.err == nil || refused(a.err) && cl.open.Load() == 0 {
				results[a.i].record, results[a.i].err = a.r, a.err
				missing--
			}
		default:
			more = false
		}
	}
	if missing > 0 {
		cl.Close()
	} else {
		cl.limit.Store(nil)
	}
	return results
}

// awaitPlacing waits until each record of a round is in its partition's batch, or has failed. franz-go places the records
// of a new topic one by one when its metadata comes, and a flush meanwhile would split the batch. The limit keeps a topic
// without metadata from holding up the others.
func awaitPlacing(placing *sync.WaitGroup, limit time.Duration) {
	done := make(chan struct{})
	go func() { // closing the client fails the records that are left
		placing.Wait()
		close(done)
	}()
	select {
	case <-done:
	case <-time.After(limit):
	}
}

// refused reports whether an error proves that the broker did not append the record.
// After any other error the record may be in the log.
func refused(err error) bool {
	for _, e := range []*kerr.Error{
		kerr.MessageTooLarge, kerr.RecordListTooLarge, kerr.InvalidRecord, kerr.InvalidTimestamp, kerr.InvalidTopicException,
		kerr.UnknownTopicOrPartition, kerr.UnknownTopicID, kerr.TopicAuthorizationFailed, kerr.UnsupportedForMessageFormat,
	} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}

// permanent reports whether the cluster will always refuse the record.
func permanent(err error) bool {
	for _, e := range []*kerr.Error{kerr.MessageTooLarge, kerr.RecordListTooLarge, kerr.InvalidRecord, kerr.InvalidTimestamp, kerr.InvalidTopicException} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}

// settle stores the results of a round. If the lease was lost, it changes nothing, and
// the next publisher searches the log for the rows.
func (p *Publisher) settle(ctx context.Context, b ends, results []sent) error {
	unknown, topic := 0, ""
	var there []place
	var refusals []sent
	for _, s := range results {
		switch {
		case s.record == nil:
			unknown++
			topic = s.row.Message.Topic
		case s.err == nil:
			there = append(there, place{s.row, s.record})
		default:
			refusals = append(refusals, s)
		}
	}
	for _, at := range there {
		b.advance(at.record.Topic, at.record.Partition, at.record.Offset+1)
	}
	if err := p.change(ctx, "store the results of a round", b, func(ctx context.Context, q sqlstore.Querier) error {
		for _, s := range refusals {
			if err := p.refuse(ctx, q, s, len(results) == 1); err != nil {
				return err
			}
		}
		return p.box.published(ctx, q, there)
	}); err != nil {
		return err
	}
	if unknown > 0 {
		return fmt.Errorf("%w: %d of %d rows have no answer, one of them for topic %s", errUnsettled, unknown, len(results), topic)
	}
	return nil
}

// refuse puts a refused row back, or marks it as poison. If it was sent together with
// others, one of them may have caused the refusal of the whole batch, so each is first
// tried alone.
func (p *Publisher) refuse(ctx context.Context, q sqlstore.Querier, s sent, alone bool) error {
	status, attempts := Pending, s.row.Attempts+1
	if alone && (permanent(s.err) || attempts > p.o.MaxAttempts) {
		status = Poison
		p.o.Logger.Error("outbox message is refused and holds its key", "scope", p.box.scope, "id", s.row.Message.ID,
			"topic", s.row.Message.Topic, "error", s.err)
	} else if topic := s.row.Message.Topic; !permanent(s.err) && p.paused[topic].IsZero() { // once a round
		p.paused[topic] = time.Now().Add(p.o.Lease / 5)
		p.o.Logger.Warn("outbox message is refused and tried again", "scope", p.box.scope, "id", s.row.Message.ID,
			"topic", topic, "attempts", attempts, "error", s.err)
	}
	_, err := q.ExecContext(ctx, `UPDATE tidemark_outbox SET status = $1, attempts = $2, error = $3 WHERE position = $4 AND status = 1`,
		int8(status), attempts, s.err.Error(), s.row.Position)
	return err
}
