package oracle

import (
	"context"
	"errors"
	"math"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/testkit/lossoracle"
	"github.com/tidemark-io/tidemark/internal/wait"
)

const (
	everything = math.MaxInt32
	// fromCommit starts a member where its group has committed, or at the log start.
	fromCommit = -1
	// A member commits after so many records, and whenever it gets none.
	commitEvery    = 50
	sessionTimeout = 20 * time.Second
)

// member is one consumer process, which a case controls step by step.
type member interface {
	// pollUntil lets it poll until it has the records below an offset. Its client still prefetches.
	pollUntil(offset int64)
	setCommitting(on bool)
	seek(offset int64)
	// hangAt blocks the handler of a record until release.
	hangAt(offset int64)
	release()
	// close leaves the group. With drain, worker threads then finish their queue.
	close(drain bool)
	kill()
}

// memberSpec is what both clients need to start a member.
type memberSpec struct {
	bootstrap, group, topic, clientID, rack string
	protocol                                protocol
	from                                    int64
	// workers is 0 if the poll loop processes the records itself.
	workers int
	ledger  *lossoracle.Ledger
}

// franzMember commits what it has processed.
type franzMember struct {
	memberSpec
	client  *kgo.Client
	session *kgo.GroupTransactSession // nil unless it is transactional
	network severableNetwork

	limit, hungOffset atomic.Int64
	withholdsCommits  atomic.Bool
	stop              context.CancelFunc
	loop              sync.WaitGroup
}

func startFranz(ctx context.Context, spec memberSpec) (_ member, err error) {
	m := &franzMember{memberSpec: spec}
	m.hungOffset.Store(-1)
	if spec.protocol == transactional {
		if m.session, err = kgo.NewGroupTransactSession(m.options()...); err == nil {
			m.client = m.session.Client()
		}
	} else {
		m.client, err = kgo.NewClient(m.options()...)
	}
	if err != nil {
		return nil, err
	}
	ctx, m.stop = context.WithCancel(ctx)
	m.loop.Go(func() { m.run(ctx) })
	return m, nil
}

func (m *franzMember) options() []kgo.Opt {
	opts := []kgo.Opt{
		seeds(m.bootstrap), kgo.ClientID(m.clientID), kgo.Rack(m.rack), kgo.Dialer(m.network.dial), kgo.DisableClientMetrics(),
		kgo.MetadataMinAge(time.Second), kgo.FetchMaxPartitionBytes(fetchBytes), kgo.FetchMaxWait(2 * time.Second),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
	}
	switch m.protocol {
	case assign:
		return opts
	case share:
		return append(opts, kgo.ShareGroup(m.group), kgo.ConsumeTopics(m.topic), kgo.ShareMaxRecords(batchRecords))
	case kip848:
		opts = append(opts, kgo.ServerSideBalancer())
	case transactional:
		opts = append(opts, kgo.TransactionalID(m.group), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	case classic:
	}
	var seekOnce sync.Once
	return append(opts, kgo.ConsumerGroup(m.group), kgo.ConsumeTopics(m.topic), kgo.DisableAutoCommit(), kgo.SessionTimeout(sessionTimeout),
		kgo.AdjustFetchOffsetsFn(func(_ context.Context, offsets map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
			if m.from != fromCommit && len(offsets[m.topic]) > 0 {
				seekOnce.Do(func() { offsets[m.topic][0] = kgo.NewOffset().At(m.from) })
			}
			return offsets, nil
		}))
}

func (m *franzMember) run(ctx context.Context) {
	if m.protocol == assign && m.assignItself(ctx) != nil {
		return
	}
	var next, polledFrom, committed int64
	var uncommitted *kgo.Record
	for ctx.Err() == nil {
		isDue := next == polledFrom || next >= m.limit.Load() || next-committed >= commitEvery
		polledFrom = next
		if uncommitted != nil && isDue && !m.withholdsCommits.Load() {
			switch err := m.commit(ctx, uncommitted); {
			case err == nil:
				uncommitted, committed = nil, next
			case errors.Is(err, errAborted): // the session has gone back to the last commit
				uncommitted, next = nil, 0
			}
		}
		room := min(m.limit.Load()-next, batchRecords)
		if room <= 0 {
			_ = wait.Sleep(ctx, 100*time.Millisecond)
			continue
		}
		for _, record := range m.poll(ctx, int(room)) {
			for record.Offset == m.hungOffset.Load() {
				if wait.Sleep(ctx, 100*time.Millisecond) != nil {
					return
				}
			}
			m.ledger.Add(record.Offset)
			next, uncommitted = record.Offset+1, record
			if m.protocol == share {
				record.Ack(kgo.AckAccept)
			}
		}
	}
}

func (m *franzMember) assignItself(ctx context.Context) error {
	from := kgo.NewOffset().At(m.from)
	for m.from == fromCommit {
		commits, err := kadm.NewClient(m.client).FetchOffsets(ctx, m.group)
		if err == nil && commits.Error() == nil {
			from = kgo.NewOffset().AtStart()
			if c, ok := commits.Lookup(m.topic, 0); ok && c.At >= 0 {
				from = kgo.NewOffset().At(c.At)
			}
			break
		}
		if err := wait.Sleep(ctx, time.Second); err != nil {
			return err
		}
	}
	m.client.AddConsumePartitions(map[string]map[int32]kgo.Offset{m.topic: {0: from}})
	return nil
}

func (m *franzMember) poll(ctx context.Context, most int) []*kgo.Record {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	return m.client.PollRecords(ctx, most).Records()
}

var errAborted = errors.New("the transaction was aborted")

func (m *franzMember) commit(ctx context.Context, last *kgo.Record) error {
	switch m.protocol {
	case share:
		return m.client.FlushAcks(ctx)
	case assign:
		return kadm.NewClient(m.client).CommitAllOffsets(ctx, m.group, kadm.OffsetsFromRecords(*last))
	case transactional:
		if err := m.session.Begin(); err != nil {
			return err
		}
		if committed, _ := m.session.End(ctx, kgo.TryCommit); !committed {
			return errAborted
		}
		return nil
	default:
		return m.client.CommitRecords(ctx, last)
	}
}

func (m *franzMember) pollUntil(offset int64) { m.limit.Store(offset) }
func (m *franzMember) setCommitting(on bool)  { m.withholdsCommits.Store(!on) }
func (m *franzMember) hangAt(offset int64)    { m.hungOffset.Store(offset) }
func (m *franzMember) release()               { m.hungOffset.Store(-1) }

func (m *franzMember) seek(offset int64) {
	m.client.SetOffsets(map[string]map[int32]kgo.EpochOffset{m.topic: {0: {Epoch: -1, Offset: offset}}})
}

func (m *franzMember) close(bool) {
	m.stop()
	m.loop.Wait()
	m.client.Close()
}

func (m *franzMember) kill() {
	m.network.sever()
	m.stop()
	m.loop.Wait()
	go m.client.Close() // it retries its LeaveGroup for a while
}

// severableNetwork makes a client look crashed: its connections close, and it sends nothing more.
type severableNetwork struct {
	mu      sync.Mutex
	conns   []net.Conn
	severed bool
}

func (n *severableNetwork) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.severed {
		return nil, errors.New("the consumer has crashed")
	}
	conn, err := new(net.Dialer).DialContext(ctx, network, addr)
	if err == nil {
		n.conns = append(n.conns, conn)
	}
	return conn, err
}

func (n *severableNetwork) sever() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.severed = true
	for _, conn := range n.conns {
		conn.Close()
	}
}
