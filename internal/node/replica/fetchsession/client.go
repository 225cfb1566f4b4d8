package fetchsession

import (
	"container/list"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Client is a follower's end of a session (FetchSessionHandler.java). It remembers what the
// leader knows, so that a request names only the partitions that changed, and it does not look at
// the others. The zero value has no session yet. After each Next, call Answered or Reset.
type Client struct {
	id, epoch int32
	parts     map[key]*wish
	order     list.List // of the wanted ones; those that changed last come last, so that all get their turn
	changed   []*wish   // since the last request
}

// wish is what the follower wants of a partition, and what the leader knows of that.
type wish struct {
	want, told Partition
	place      *list.Element // in Client.order; nil if it is not wanted
	known      bool          // the leader has told
	changed    bool          // it is in Client.changed
}

// Set adds a partition to all further requests, or changes it.
func (c *Client) Set(p Partition) {
	w := c.parts[keyOf(p.TP)]
	switch {
	case w == nil:
		if c.parts == nil {
			c.parts = map[key]*wish{}
		}
		w = &wish{}
		c.parts[keyOf(p.TP)] = w
	case w.place != nil && w.want == p:
		return
	}
	if w.want = p; w.place == nil {
		w.place = c.order.PushBack(w)
	}
	c.order.MoveToBack(w.place)
	c.change(w)
}

// Forget takes a partition out of all further requests.
func (c *Client) Forget(tp types.TopicIDPartition) {
	if w := c.parts[keyOf(tp)]; w != nil && w.place != nil {
		c.order.Remove(w.place)
		w.place = nil
		c.change(w)
	}
}

func (c *Client) change(w *wish) {
	if !w.changed {
		w.changed, c.changed = true, append(c.changed, w)
	}
}

// Len returns the number of partitions that the next request fetches.
func (c *Client) Len() int { return c.order.Len() }

// Next returns the session's part of the next request.
func (c *Client) Next() Request {
	r := Request{SessionID: c.id, Epoch: c.epoch}
	full := c.epoch == initialEpoch
	for _, w := range c.changed {
		w.changed = false
		switch {
		case w.place == nil:
			delete(c.parts, keyOf(w.want.TP))
			if w.known && !full {
				r.Forgotten = append(r.Forgotten, w.want.TP)
			}
		case !full && (!w.known || w.told != w.want):
			r.Partitions = append(r.Partitions, w.tell())
		}
	}
	clear(c.changed)
	c.changed = c.changed[:0]
	for e := c.order.Front(); full && e != nil; e = e.Next() {
		r.Partitions = append(r.Partitions, e.Value.(*wish).tell())
	}
	return r
}

func (w *wish) tell() Partition {
	w.told, w.known = w.want, true
	return w.want
}

// Answered notes a response without an error. Its session id is 0 if the leader has no room
// for a session; the next request then asks for one again.
func (c *Client) Answered(sessionID int32) {
	c.id, c.epoch = sessionID, nextEpoch(c.epoch)
	if sessionID == invalidID {
		c.Reset()
	}
}

// Reset makes the next request replace the session by a new one. Its response lists every
// partition.
func (c *Client) Reset() { c.epoch = initialEpoch }
