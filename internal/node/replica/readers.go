package replica

import (
	"slices"
	"sync"

	"github.com/tidemark-io/tidemark/internal/extension/readerreport"
)

// Client is the connection of a consumer.
type Client struct {
	ID   string // client.id
	Host string // the IP address
	Conn uint64 // unique in this process
	// Gone is closed when the connection has ended.
	Gone <-chan struct{}
	// Unlisted is true for a tool that only looks at records, and must not be taken for a consumer.
	Unlisted bool
}

// readers remembers who reads a partition, and how far. A consumer that does not commit, or
// commits late, has read more than its group shows.
//
// It is on the path of every Fetch, so it allocates only for a new connection.
type readers struct {
	mu sync.Mutex
	// epoch is the leader epoch in which the consumers of list have read. A new epoch clears
	// the list, because consumers may have read further from another leader meanwhile.
	epoch int32
	list  []reader // at most readerreport.MaxReaders
}

type reader struct {
	client    Client
	position  int64
	began     int64 // offset of the first fetch
	firstMs   int64 // time of the first fetch
	fetchedMs int64 // time of the last fetch
	loop      seekLoop
}

// seekLoop follows a consumer that goes back to one offset again and again, as after an error or a crash.
type seekLoop struct {
	offset, firstMs, lastMs int64
	times                   int64
}

const (
	// maxSeekPauseMs is more than the five minutes for which Kubernetes waits before it starts a container again.
	maxSeekPauseMs = 360_000
	minSeeks       = 4
)

func (l *seekLoop) add(offset, nowMs int64) {
	if l.times == 0 || offset != l.offset || nowMs-l.lastMs > maxSeekPauseMs {
		*l = seekLoop{offset: offset, firstMs: nowMs}
	}
	l.lastMs = nowMs
	l.times++
}

// lastedMs returns 0 unless the loop goes on. It is over after three of its usual pauses.
func (l *seekLoop) lastedMs(nowMs int64) int64 {
	ms := l.lastMs - l.firstMs
	if l.times < minSeeks || nowMs-l.lastMs > 3*ms/(l.times-1)+1000 {
		return 0
	}
	return ms
}

func (r *reader) fetch(from, position, nowMs int64) {
	if from < r.position {
		r.loop.add(from, nowMs)
	}
	r.began = min(r.began, from)
	r.position, r.fetchedMs = position, nowMs
}

func (r *reader) gone() bool { return r.client.isGone() }

func (c *Client) isGone() bool {
	select {
	case <-c.Gone:
		return true
	default:
		return false
	}
}

// note remembers a fetch in a leader epoch, which has led from one offset to a position.
func (r *readers) note(epoch int32, c *Client, from, position, nowMs int64) {
	if c.Unlisted {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.epoch != epoch {
		r.epoch, r.list = epoch, r.list[:0]
	}
	for i := range r.list {
		if r.list[i].client.Conn == c.Conn {
			r.list[i].fetch(from, position, nowMs)
			return
		}
	}
	known := r.place(c, nowMs)
	if from != known.position { // another consumer with the same client.id, such as that of a new group
		known.began, known.firstMs = from, nowMs
	}
	known.client = *c
	known.fetch(from, position, nowMs)
}

// forget removes a consumer that reads from a follower from now on.
func (r *readers) forget(c *Client) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.list = slices.DeleteFunc(r.list, func(known reader) bool {
		return known.client.Conn == c.Conn || known.gone() && known.client.ID == c.ID && known.client.Host == c.Host
	})
}

// place returns the entry for a new connection: that of an earlier connection of the same
// consumer, or a new one. If there are too many, the consumer that has not fetched for the
// longest time loses its entry, and one that is gone loses it first.
func (r *readers) place(c *Client, nowMs int64) *reader {
	oldest := 0
	for i := range r.list {
		known, gone := &r.list[i], r.list[i].gone()
		if gone && known.client.ID == c.ID && known.client.Host == c.Host {
			return known
		}
		first := &r.list[oldest]
		if left := first.gone(); gone && !left || gone == left && known.fetchedMs < first.fetchedMs {
			oldest = i
		}
	}
	if len(r.list) < readerreport.MaxReaders {
		r.list, oldest = append(r.list, reader{}), len(r.list)
	}
	r.list[oldest] = reader{firstMs: nowMs}
	return &r.list[oldest]
}

// all returns the readers. One whose connection has ended is still listed, because a
// consumer that is stuck is disconnected after some minutes and stays a member of its group.
func (r *readers) all(epoch int32, nowMs int64) []readerreport.Reader {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.epoch != epoch {
		return nil
	}
	out := make([]readerreport.Reader, len(r.list))
	for i := range r.list {
		known := &r.list[i]
		out[i] = readerreport.Reader{
			ClientID: known.client.ID, Host: known.client.Host, Position: known.position, Began: known.began,
			IdleMs: nowMs - known.fetchedMs, ReadingMs: nowMs - known.firstMs, RepeatedMs: known.loop.lastedMs(nowMs),
		}
	}
	return out
}
