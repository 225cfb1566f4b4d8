package rest

import (
	"context"
	"sync"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/registry"
	"github.com/tidemark-io/tidemark/internal/security/httplimit"
)

const (
	// parserPatience is how long a request waits until it may parse.
	parserPatience = 10 * time.Second
	// parserTurn is how long it may then go from one version to the next, while others wait.
	parserTurn = 5 * time.Second
)

// parsers limits how many requests parse schemas at once. One holder gets at most half of the places, so a user who
// sends expensive schemas makes only that user's other requests wait.
type parsers struct {
	places chan struct{} // holds a value for each request that parses

	mu      sync.Mutex
	holders map[httplimit.Holder]*holderPlaces
}

// holderPlaces are the places of one holder. They exist while a request of the holder parses or waits.
type holderPlaces struct {
	places   chan struct{}
	requests int
}

func newParsers(places int) *parsers {
	return &parsers{places: make(chan struct{}, places), holders: map[httplimit.Holder]*holderPlaces{}}
}

// take waits for a place, and returns the function that gives it back. It returns nil if ctx ends first.
func (p *parsers) take(ctx context.Context, holder httplimit.Holder) (release func()) {
	own := p.join(holder)
	if !put(ctx, own) {
		p.leave(holder)
		return nil
	}
	if !put(ctx, p.places) {
		<-own
		p.leave(holder)
		return nil
	}
	return func() {
		<-p.places
		<-own
		p.leave(holder)
	}
}

// put takes one of some places, unless ctx ends while none is free.
func put(ctx context.Context, places chan struct{}) bool {
	select {
	case places <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func (p *parsers) join(holder httplimit.Holder) (places chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	own := p.holders[holder]
	if own == nil {
		own = &holderPlaces{places: make(chan struct{}, cap(p.places)/2)}
		p.holders[holder] = own
	}
	own.requests++
	return own.places
}

func (p *parsers) leave(holder httplimit.Holder) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.holders[holder].requests--
	if p.holders[holder].requests == 0 {
		delete(p.holders, holder)
	}
}

// errTurnOver is an error after which clients try again, because the cause may be a machine that is busy for a while.
var errTurnOver = registry.Refuse(registry.Unavailable, "comparing the schema with the versions of the subject has "+
	"taken more than %v; try again, and if that stays so on an idle broker, use a new subject", parserTurn)

// parserPlace is the place of one request. The request takes it only when it first has to parse, so the look-up of a
// text that is stored as it was sent never waits.
type parserPlace struct {
	request *request
	release func() // nil without a place
	end     time.Time
}

// mayGoOn is called before each parse. It fails after parserTurn, and when the client has gone.
func (t *parserPlace) mayGoOn() error {
	q := t.request
	if t.release == nil {
		ctx, cancel := context.WithTimeout(q.ctx, parserPatience)
		defer cancel()
		t.release = q.api.parsers.take(ctx, q.holder)
		if t.release == nil {
			return q.busy()
		}
		t.end = time.Now().Add(parserTurn)
	}
	if time.Now().After(t.end) {
		return errTurnOver
	}
	return q.ctx.Err()
}

// parsing calls do with a view of the state whose decisions parse only within the limits.
func (q *request) parsing(state *registry.State, do func(*registry.State) error) error {
	turn := &parserPlace{request: q}
	defer func() {
		if turn.release != nil {
			turn.release()
		}
	}()
	return do(state.Limited(turn.mayGoOn))
}
