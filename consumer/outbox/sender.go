package outbox

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

type dialer = func(ctx context.Context, network, address string) (net.Conn, error)

// dialerOf returns the dialer of the user's options, with their TLS, proxy and timeouts.
func dialerOf(o PublisherOptions) (dialer, error) {
	cl, err := kgo.NewClient(append(slices.Clone(o.Options), kgo.SeedBrokers(o.Brokers...))...)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	return cl.OptValue(kgo.Dialer).(dialer), nil
}

// sender is the Kafka client of one term. It makes sure that nothing of a round reaches a
// broker after the lease has run out. Without that, the next publisher could search the
// log for a row, not find it and send it again, and then the old request would arrive and
// publish the row twice.
//
// Checking the lease before sending is not enough. The process or the machine may stop
// for a minute after the check, and franz-go repeats requests on its own. So two limits
// apply to the connection itself, counted from the last renewal:
//
//	0            the lease was renewed
//	lease/2      Write refuses to write anything more (see late)
//	lease        the kernel has dropped what it had not delivered (see bound),
//	             and another publisher may take the lease
//
// On systems other than Linux the second limit is missing; see setUserTimeout. Two cases
// remain in which an event can be in the log twice: a broker has received the whole
// request and appends it after the lease, or the machine stops during the write.
type sender struct {
	*kgo.Client
	limit atomic.Pointer[time.Time] // nil: no limit
	// open counts the produce requests that were written and not answered.
	open atomic.Int64
}

var errLate = errors.New("the lease does not allow to send any more")

// late reports whether the limit has passed by either of two clocks. The monotonic clock
// stops while the machine sleeps. The wall clock may be set back.
func (s *sender) late() bool {
	limit, now := s.limit.Load(), time.Now()
	return limit != nil && (now.After(*limit) || now.Round(0).After(limit.Round(0)))
}

// dial connects and applies both limits to the connection.
func (s *sender) dial(connect dialer, keep time.Duration) dialer {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := connect(ctx, network, address)
		if err != nil {
			return nil, err
		}
		if err := bound(c, keep); err != nil {
			c.Close()
			return nil, err
		}
		return &senderConn{c, s}, nil
	}
}

// bound limits how long the kernel tries to deliver what was written. It also makes the
// kernel drop the rest when the connection is closed.
func bound(c net.Conn, keep time.Duration) error {
	if t, ok := c.(*tls.Conn); ok {
		c = t.NetConn()
	}
	t, ok := c.(*net.TCPConn)
	if !ok {
		return nil // a connection type of the user's own
	}
	if err := t.SetLinger(0); err != nil {
		return err
	}
	return setUserTimeout(t, keep)
}

type senderConn struct {
	net.Conn
	s *sender
}

func (c *senderConn) Write(b []byte) (int, error) {
	if c.s.late() {
		return 0, errLate
	}
	return c.Conn.Write(b)
}

// flush waits until all records are answered, or ctx ends. It calls Flush repeatedly, because franz-go can miss a call
// that comes while it is still loading a topic's partitions. Those records would wait for the next metadata refresh.
func (s *sender) flush(ctx context.Context) {
	for flushed := false; !flushed && ctx.Err() == nil; {
		try, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
		flushed = s.Flush(try) == nil
		cancel()
	}
}

// placedKey is the key, in a record's context, of the function to call when the record is in a batch.
type placedKey struct{}

// OnProduceRecordPartitioned implements a hook of franz-go.
func (s *sender) OnProduceRecordPartitioned(r *kgo.Record, _ int32) {
	if placed, ok := r.Context.Value(placedKey{}).(func()); ok {
		placed()
	}
}

const produceKey = 0

// OnBrokerWrite implements a hook of franz-go.
func (s *sender) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, written int, _, _ time.Duration, _ error) {
	if key == produceKey && written > 0 {
		s.open.Add(1)
	}
}

// OnBrokerRead implements a hook of franz-go.
func (s *sender) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	if key == produceKey && err == nil {
		s.open.Add(-1)
	}
}
