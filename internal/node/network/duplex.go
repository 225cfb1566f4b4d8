package network

import (
	"encoding/binary"
	"errors"
	"math"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/telemetry"
	"github.com/tidemark-io/tidemark/internal/node/wire"
)

// duplexSampleEvery is how often the Observer learns of the bytes of a Duplex.
const duplexSampleEvery = time.Second

var errLongMessage = errors.New("a message of 2 GiB or more")

// Duplex is a connection that a Handler has taken over. Both sides send messages, each with its size, whenever they like.
// The limits of a request and of a login apply to each message that arrives.
//
// Only the goroutine of Handle may call Read and End. One other goroutine may call Write.
type Duplex struct {
	opening  *Request
	incoming Request // holds the last message that was read
	outgoing Request
	batch    [1]*Request // outgoing

	sampledAt time.Time
	bytesIn   int
	bytesOut  atomic.Int64
}

// TakeOver sends resp after the earlier responses, and gives the connection to the Handler. It must call End before it
// returns, also after an error.
func (r *Request) TakeOver(resp kmsg.Response) (*Duplex, error) {
	c := r.Conn
	d := &Duplex{opening: r, sampledAt: r.ReceivedAt}
	d.batch[0] = &d.outgoing
	c.giveBackFrame(r)
	c.mu.Lock()
	for !c.stopping && c.inFlight > 1 {
		c.changed.Wait()
	}
	stopping := c.stopping
	c.grownLocked()
	c.mu.Unlock()
	if stopping {
		return d, ErrClosed
	}
	var p wire.Payload
	p.AppendBytes(resp.AppendTo(wire.AppendResponseHeader(nil, r.Header)))
	return d, d.Write(&p)
}

// Read returns the next message, which is valid until the next call.
func (d *Duplex) Read() ([]byte, error) {
	c, in := d.opening.Conn, &d.incoming
	c.forget(in)
	n, err := c.reader.size()
	if err != nil {
		return nil, c.stoppedOr(err)
	}
	*in = Request{Conn: c, Header: d.opening.Header}
	c.pending = &in.mem
	in.mem.small, in.mem.urgent = n <= smallRequest, c.mayBeFromBroker(n)
	if in.frame, err = c.reader.body(n); err != nil {
		return nil, c.stoppedOr(err)
	}
	in.mem.all.handled.Store(true)
	in.ReceivedAt = time.Now()
	c.frameDone(in.ReceivedAt)
	if d.bytesIn += n + len(in.sizePrefix); in.ReceivedAt.Sub(d.sampledAt) >= duplexSampleEvery {
		d.sample(in.ReceivedAt)
	}
	return in.frame.B, c.admitRequest(in)
}

func (d *Duplex) sample(now time.Time) {
	r := d.opening
	r.Conn.srv.opts.Observer.RequestDone(telemetry.RequestSample{APIKey: r.Header.Key, BytesIn: d.bytesIn, BytesOut: int(d.bytesOut.Swap(0))})
	d.sampledAt, d.bytesIn = now, 0
}

// Write sends p as one message, and releases it.
func (d *Duplex) Write(p *wire.Payload) error {
	defer p.Release()
	if p.SizeBytes() > math.MaxInt32 {
		return errLongMessage
	}
	out := &d.outgoing
	out.payload, out.hasPayload = *p, true
	binary.BigEndian.PutUint32(out.sizePrefix[:], uint32(p.SizeBytes()))
	err := d.opening.Conn.send.responses(d.batch[:])
	out.payload = wire.Payload{}
	d.bytesOut.Add(int64(out.bytesOut))
	if err != nil {
		d.opening.Conn.die(ReasonWriteError, err)
	}
	return err
}

// Close ends the connection at once, and with it Read and Write. Any goroutine may call it. err is why: an error of Read,
// or the Handler's own.
func (d *Duplex) Close(err error) {
	c := d.opening.Conn
	c.mu.Lock()
	stopping, reason, why := c.stopping, c.reason, c.reasonErr
	c.mu.Unlock()
	if !stopping {
		reason, why = c.reasonOf(err), err
	}
	c.die(reason, why)
}

// End frees what the Duplex holds. Call it after Close, when no Write is running.
func (d *Duplex) End() {
	r := d.opening
	r.Conn.forget(&d.incoming)
	r.Conn.pending = nil
	r.startedAt = time.Now() // the life of the connection is no time of a request
	d.sample(r.startedAt)
	r.NoResponse()
}
