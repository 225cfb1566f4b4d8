package backup

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/tidemark-io/tidemark/internal/client/clientfile"
	"github.com/tidemark-io/tidemark/internal/wait"
)

// The bank turns each transfer into two postings and two new balances, in one transaction with its offset.
const (
	transfersTopic = "bank.transfers" // tiered
	postingsTopic  = "bank.postings"
	balancesTopic  = "bank.balances" // compacted
	tellerName     = "bank.teller"   // its group and its transactional id

	accounts = 20
)

type transfer struct {
	ID    string `avro:"id"`
	From  string `avro:"from"`
	To    string `avro:"to"`
	Cents int64  `avro:"cents"`
}

type posting struct {
	Transfer string `avro:"transfer"`
	Account  string `avro:"account"`
	Cents    int64  `avro:"cents"`
}

type balance struct {
	Cents int64 `avro:"cents"`
}

func (t transfer) postings() []posting {
	return []posting{{t.ID, t.From, -t.Cents}, {t.ID, t.To, t.Cents}}
}

var schemaOf = map[string]string{
	transfersTopic: `{"type":"record","name":"Transfer","fields":[{"name":"id","type":"string"},{"name":"from","type":"string"},` +
		`{"name":"to","type":"string"},{"name":"cents","type":"long"}]}`,
	postingsTopic: `{"type":"record","name":"Posting","fields":[{"name":"transfer","type":"string"},` +
		`{"name":"account","type":"string"},{"name":"cents","type":"long"}]}`,
	balancesTopic: `{"type":"record","name":"Balance","fields":[{"name":"cents","type":"long"}]}`,
}

// place is where a record is.
type place struct {
	partition int32
	offset    int64
}

// bank is the application, with its settings.
type bank struct {
	t        *testing.T
	options  []kgo.Opt
	registry *sr.Client
	// booked counts the transfers of the teller's committed transactions.
	booked atomic.Int64

	mu    sync.Mutex
	acked []ackedTransfer
}

type ackedTransfer struct {
	place
	transfer
}

func newBank(t *testing.T, clientFile string, registryURLs ...string) *bank {
	file, err := clientfile.Reading{}.Read(clientFile)
	must(t, err)
	password, _ := file.Password().Password()
	registry, err := sr.NewClient(sr.URLs(registryURLs...), sr.BasicAuth(file.Password().Username(), password))
	must(t, err)
	return &bank{t: t, registry: registry, options: []kgo.Opt{
		kgo.SeedBrokers(strings.Split(file.Bootstrap, ",")...), kgo.DialTLSConfig(file.TLS), kgo.SASL(file.Login),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(200 * time.Millisecond),
		kgo.MetadataMinAge(100 * time.Millisecond), kgo.ProducerLinger(0),
	}}
}

// with returns the options of a client that gives up everything when ctx ends, like a process that is killed.
func (b *bank) with(ctx context.Context, more ...kgo.Opt) []kgo.Opt {
	return slices.Concat(b.options, more, []kgo.Opt{kgo.WithContext(ctx)})
}

// keepRunning starts a program again whenever it fails, until stop is called.
func (b *bank) keepRunning(name string, program func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(b.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for {
			err := program(ctx)
			if wait.Sleep(ctx, 200*time.Millisecond) != nil {
				return
			}
			b.t.Logf("%s starts again: %v", name, err)
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	b.t.Cleanup(stop)
	return stop
}

func (b *bank) ackedSoFar() []ackedTransfer {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.acked)
}

// customers write transfers without end.
func (b *bank) customers(ctx context.Context) error {
	cl, err := kgo.NewClient(b.with(ctx)...)
	if err != nil {
		return err
	}
	defer cl.Close()
	defer context.AfterFunc(ctx, cl.Close)() // only that ends the wait for records that were sent
	serde := b.newSerde()
	for wait.Sleep(ctx, 10*time.Millisecond) == nil {
		sent := map[*kgo.Record]transfer{}
		var records []*kgo.Record
		for range 10 {
			t := newTransfer()
			r, err := serde.record(ctx, transfersTopic, t.From, t)
			if err != nil {
				return err
			}
			sent[r] = t
			records = append(records, r)
		}
		if err := cl.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return err
		}
		b.mu.Lock()
		for r, t := range sent {
			b.acked = append(b.acked, ackedTransfer{place{r.Partition, r.Offset}, t})
		}
		b.mu.Unlock()
	}
	return ctx.Err()
}

func newTransfer() transfer {
	id := rand.Text()
	n := int64(crc32.ChecksumIEEE([]byte(id)))
	return transfer{ID: id, From: fmt.Sprint("account-", n%accounts), To: fmt.Sprint("account-", n/accounts%accounts), Cents: 1 + n%9973}
}

// teller books the transfers. Its only state is the topic of the balances.
func (b *bank) teller(ctx context.Context) error {
	session, err := kgo.NewGroupTransactSession(b.with(ctx, kgo.TransactionalID(tellerName), kgo.ConsumerGroup(tellerName),
		kgo.InstanceID(tellerName), kgo.ConsumeTopics(transfersTopic))...)
	if err != nil {
		return err
	}
	defer session.Close()
	defer context.AfterFunc(ctx, session.Close)()
	if _, _, err := session.Client().ProducerID(ctx); err != nil { // ends the transaction of its predecessor
		return err
	}
	serde := b.newSerde()
	balances, err := b.readBalances(ctx, serde)
	for err == nil {
		err = b.bookSome(ctx, session, serde, balances)
	}
	return err
}

// bookSome makes one transaction. After an error, balances are wrong.
func (b *bank) bookSome(ctx context.Context, session *kgo.GroupTransactSession, serde *serde, balances map[string]int64) error {
	fetches := session.PollRecords(ctx, 200)
	if err := errors.Join(fetches.Err(), session.Begin()); err != nil {
		return err
	}
	var results []*kgo.Record
	for r := range fetches.RecordsAll() {
		t, err := decode[transfer](ctx, serde, r)
		if err != nil {
			return err
		}
		for _, p := range t.postings() {
			balances[p.Account] += p.Cents
			posted, postErr := serde.record(ctx, postingsTopic, p.Account, p)
			changed, changeErr := serde.record(ctx, balancesTopic, p.Account, balance{balances[p.Account]})
			if err := errors.Join(postErr, changeErr); err != nil {
				return err
			}
			results = append(results, posted, changed)
		}
	}
	if err := session.ProduceSync(ctx, results...).FirstErr(); err != nil {
		return err
	}
	if committed, err := session.End(ctx, kgo.TryCommit); !committed || err != nil {
		return errors.Join(err, errors.New("the transaction is not committed"))
	}
	b.booked.Add(int64(fetches.NumRecords()))
	return nil
}

func (b *bank) readBalances(ctx context.Context, serde *serde) (map[string]int64, error) {
	balances := map[string]int64{}
	return balances, b.readAll(ctx, balancesTopic, func(r *kgo.Record) error {
		now, err := decode[balance](ctx, serde, r)
		balances[string(r.Key)] = now.Cents
		return err
	})
}

// readAll visits the committed records of a topic. It waits for the transactions that are open.
func (b *bank) readAll(ctx context.Context, topic string, visit func(*kgo.Record) error) error {
	cl, err := kgo.NewClient(b.with(ctx, kgo.ConsumeTopics(topic), kgo.KeepControlRecords())...)
	if err != nil {
		return err
	}
	defer cl.Close()
	ends, err := kadm.NewClient(cl).ListEndOffsets(ctx, topic)
	if err := errors.Join(err, ends.Error()); err != nil {
		return err
	}
	unread := map[int32]int64{}
	for partition, end := range ends[topic] {
		if end.Offset > 0 {
			unread[partition] = end.Offset
		}
	}
	for len(unread) > 0 {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("read %s up to %v: %w", topic, unread, err)
		}
		for r := range fetches.RecordsAll() {
			if r.Offset+1 >= unread[r.Partition] {
				delete(unread, r.Partition)
			}
			if r.Attrs.IsControl() {
				continue
			}
			if err := visit(r); err != nil {
				return err
			}
		}
	}
	return nil
}

// serde writes and reads Confluent's framing. Each process begins with an empty one, so it needs the registry.
type serde struct {
	registry *sr.Client
	header   sr.ConfluentHeader
	ids      map[string]int // by topic
	schemas  map[int]*avro.Schema
}

func (b *bank) newSerde() *serde {
	return &serde{registry: b.registry, ids: map[string]int{}, schemas: map[int]*avro.Schema{}}
}

func (s *serde) schema(ctx context.Context, id int) (*avro.Schema, error) {
	if known := s.schemas[id]; known != nil {
		return known, nil
	}
	found, err := s.registry.SchemaByID(ctx, id)
	if err == nil {
		s.schemas[id], err = avro.Parse(found.Schema)
	}
	return s.schemas[id], err
}

func (s *serde) record(ctx context.Context, topic, key string, value any) (*kgo.Record, error) {
	if s.ids[topic] == 0 {
		registered, err := s.registry.CreateSchema(ctx, topic+"-value", sr.Schema{Schema: schemaOf[topic]})
		if err != nil {
			return nil, err
		}
		s.ids[topic] = registered.ID
	}
	schema, err := s.schema(ctx, s.ids[topic])
	if err != nil {
		return nil, err
	}
	framed, _ := s.header.AppendEncode(nil, s.ids[topic], nil) // it never fails
	framed, err = schema.AppendEncode(framed, value)
	return &kgo.Record{Topic: topic, Key: []byte(key), Value: framed}, err
}

func decode[T any](ctx context.Context, s *serde, r *kgo.Record) (value T, err error) {
	id, payload, err := s.header.DecodeID(r.Value)
	if err != nil {
		return value, err
	}
	schema, err := s.schema(ctx, id)
	if err == nil {
		_, err = schema.Decode(payload, &value)
	}
	return value, err
}
