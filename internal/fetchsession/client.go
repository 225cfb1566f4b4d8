package fetchsession

import "github.com/tidemark-io/tidemark/internal/types"

// Client is a follower's end of a session (FetchSessionHandler.java). It remembers what the
// leader knows, so that a request names only the partitions that changed. The zero value
// has no session yet. After each Next, call Answered or Reset.
type Client struct {
	id, epoch int32
	round     uint64
	known     map[key]*told
	order     []*told // of known, so that requests do not depend on the order of a map
}

// told is what the leader knows of a partition, and the last round that wanted it.
type told struct {
	Partition
	round uint64
}

// Next returns the session's part of a request that fetches exactly the partitions in want.
func (c *Client) Next(want []Partition) Request {
	if c.epoch == initialEpoch {
		c.known, c.order = make(map[key]*told, len(want)), nil
	}
	c.round++
	r := Request{SessionID: c.id, Epoch: c.epoch}
	for _, p := range want {
		t, ok := c.known[keyOf(p.TP)]
		if !ok {
			t = &told{}
			c.known[keyOf(p.TP)], c.order = t, append(c.order, t)
		}
		if !ok || t.Partition != p {
			r.Partitions = append(r.Partitions, p)
		}
		t.Partition, t.round = p, c.round
	}
	r.Forgotten = c.forget()
	return r
}

// forget removes and returns the partitions that this round did not want.
func (c *Client) forget() (gone []types.TopicIDPartition) {
	kept := c.order[:0]
	for _, t := range c.order {
		if t.round == c.round {
			kept = append(kept, t)
			continue
		}
		delete(c.known, keyOf(t.TP))
		gone = append(gone, t.TP)
	}
	c.order = kept
	return gone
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
