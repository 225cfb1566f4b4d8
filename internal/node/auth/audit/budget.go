package audit

import (
	"cmp"
	"time"
)

// Anybody can be refused as often as they like. If each refusal got a line, a stranger could rotate all changes
// out of the files within seconds. So refusals have a budget, beyond which they are only counted.
const (
	// budgetPeriod is the time in which a budget that was used up is whole again.
	budgetPeriod = time.Hour
	// A client's budget is a thousandth of all files, within these bounds.
	minBudgetBytes, maxBudgetBytes = 64 << 10, 16 << 20
	// sharedBudgets is how many such budgets all clients have together.
	sharedBudgets = 8
	// maxExcessLines is how many lines in each countFor say whose refusals were only counted. The others are
	// counted without their client.
	maxExcessLines = 16
	// lineBytes is about what a line takes beside its texts.
	lineBytes = 256

	excessDetail = "too many to write one by one"
)

// refused reports whether an event is one that needs no permission.
func (e *Event) refused() bool { return e.Kind == Denial || e.Kind != Access && e.Result != OK }

// client returns whose budget pays for an event. Those without a login have only their address.
func (e *Event) client() string {
	if e.Principal == "User:ANONYMOUS" {
		return e.Host
	}
	return cmp.Or(e.Principal, e.Host)
}

// sizeBytes returns about the most that the line of an event takes.
func (e *Event) sizeBytes() int64 {
	n := int64(lineBytes)
	for _, text := range e.texts() {
		for _, b := range []byte(*text) {
			n++
			if b < ' ' || b > '~' || b == '"' || b == '\\' {
				n += int64(len(`u0000`))
			}
		}
	}
	return n
}

// budget is a token bucket for each client, and one for all. Each is kept as the time at which it is full again.
type budget struct {
	clientBytes int64
	clients     map[string]time.Time
	shared      time.Time
}

func newBudget(o Options) *budget {
	thousandth := min(o.MaxBytes/1000, maxBudgetBytes) * int64(o.MaxFiles+1)
	return &budget{clientBytes: min(max(thousandth, minBudgetBytes), maxBudgetBytes), clients: map[string]time.Time{}}
}

// spend reports whether there is room for the line of an event, and takes it if so.
func (b *budget) spend(e *Event, now time.Time) bool {
	cost := budgetPeriod / time.Duration(b.clientBytes) * time.Duration(e.sizeBytes())
	own := max(0, b.clients[e.client()].Sub(now)) + cost
	shared := max(0, b.shared.Sub(now)) + cost/sharedBudgets
	if max(own, shared) > budgetPeriod {
		return false
	}
	b.clients[e.client()] = now.Add(own)
	b.shared = now.Add(shared)
	return true
}

// forgetFull drops the clients whose budgets are whole.
func (b *budget) forgetFull(now time.Time) {
	for client, fullAt := range b.clients {
		if !fullAt.After(now) {
			delete(b.clients, client)
		}
	}
}

// countExcess counts a refusal for which there is no budget. It needs l.mu.
func (l *Log) countExcess(e *Event, at stamp) {
	key := Event{Kind: e.Kind, Result: e.Result, Principal: e.Principal, Host: e.Host, Detail: excessDetail}
	if l.excess[key] == nil && len(l.excess) >= maxExcessLines {
		key.Principal, key.Host = "", ""
	}
	if l.excess[key] == nil {
		l.excess[key] = &line{Event: key}
	}
	l.excess[key].repeat(at)
}
