package denials

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/security/acl"
	"github.com/tidemark-io/tidemark/internal/security/principal"
)

// Outcome is what became of a request that no ACL allowed.
type Outcome int8

// Outcomes.
const (
	Denied      Outcome = iota + 1
	Observed            // it passed because of authorizer.mode=observe
	Unprotected         // it passed because of allow.everyone.if.no.acl.found
)

// Key is what makes two decisions the same.
type Key struct {
	Principal principal.Principal
	Host      netip.Addr
	Resource  acl.Resource
	Operation acl.Operation
	Outcome   Outcome
}

// ConsoleID is the client id of the console, which reads all that it may in the background.
const ConsoleID = "tidemark-console"

// Entry is a decision and its repeats.
type Entry struct {
	Key
	// API and ClientID are those of the first request that was not the console's, if there is one.
	API      int16
	ClientID string
	// Revealing means that the client may not know the name of the resource, because it asked by an id or a group.
	Revealing bool
	Count     int64
	// FirstMs and LastMs are Unix milliseconds in a list, and ages in an answer.
	FirstMs, LastMs int64
}

const (
	// MaxListBytes bounds a list, to about 20,000 entries.
	MaxListBytes = 4 << 20
	// entryBytes is what an entry takes without its texts.
	entryBytes       = 160
	maxClientIDBytes = 128
)

func (e *Entry) sizeBytes() int {
	return entryBytes + len(e.Principal.Name) + len(e.Resource.Name) + len(e.ClientID)
}

// List is a bounded list of decisions. The zero value is empty.
type List struct {
	entries   map[Key]*Entry
	sizeBytes int
	forgotMs  int64
}

// Add counts a decision. It reads neither the count nor the times of e, and keeps none of its texts,
// which may point into the frame of a request.
//
// What was allowed is kept once for all hosts: a proposal names none, and a fleet would fill the list.
func (l *List) Add(e Entry, nowMs int64) {
	if known := l.entries[e.index()]; known != nil {
		known.Count, known.LastMs = known.Count+1, max(known.LastMs, nowMs)
		known.Revealing = known.Revealing && e.Revealing
		if known.ClientID == ConsoleID && e.ClientID != ConsoleID {
			known.API, known.ClientID = e.API, keptClientID(e.ClientID)
			if l.sizeBytes += len(known.ClientID) - len(ConsoleID); l.sizeBytes > MaxListBytes {
				l.shrink()
			}
		}
		return
	}
	added := &Entry{
		Key: Key{
			Principal: principal.Principal{Type: strings.Clone(e.Principal.Type), Name: strings.Clone(e.Principal.Name)},
			Resource:  e.Resource.Type.Named(strings.Clone(e.Resource.Name)), Host: e.Host, Operation: e.Operation, Outcome: e.Outcome,
		},
		API: e.API, ClientID: keptClientID(e.ClientID), Revealing: e.Revealing,
		Count: 1, FirstMs: nowMs, LastMs: nowMs,
	}
	if l.entries == nil {
		l.entries = map[Key]*Entry{}
	}
	l.entries[added.index()] = added
	if l.sizeBytes += added.sizeBytes(); l.sizeBytes > MaxListBytes {
		l.shrink()
	}
}

func keptClientID(id string) string { return strings.Clone(id[:min(len(id), maxClientIDBytes)]) }

func (k Key) index() Key {
	if k.Outcome != Denied {
		k.Host = netip.Addr{}
	}
	return k
}

// shrink forgets a quarter of the list, so that it is rarely needed. An entry goes the sooner, the more
// room the newer entries of its principal take.
func (l *List) shrink() {
	type ranked struct {
		*Entry
		behindBytes int
	}
	all := make([]ranked, 0, len(l.entries))
	for _, e := range l.entries {
		all = append(all, ranked{Entry: e})
	}
	slices.SortFunc(all, func(a, b ranked) int { return newestFirst(a.Entry, b.Entry) })
	taken := map[principal.Principal]int{}
	for i, r := range all {
		all[i].behindBytes = taken[r.Principal]
		taken[r.Principal] += r.sizeBytes()
	}
	slices.SortFunc(all, func(a, b ranked) int {
		if a.behindBytes != b.behindBytes {
			return cmp.Compare(b.behindBytes, a.behindBytes)
		}
		return newestFirst(b.Entry, a.Entry)
	})
	for _, r := range all {
		if l.sizeBytes <= MaxListBytes/4*3 {
			return
		}
		delete(l.entries, r.index())
		l.sizeBytes -= r.sizeBytes()
		l.forgotMs = max(l.forgotMs, r.LastMs)
	}
}

func newestFirst(a, b *Entry) int {
	if a.LastMs != b.LastMs {
		return cmp.Compare(b.LastMs, a.LastMs)
	}
	return a.Compare(b.Key)
}

// Compare orders keys by principal, resource and operation.
func (k Key) Compare(o Key) int {
	return cmp.Or(cmp.Compare(k.Principal.Type, o.Principal.Type), cmp.Compare(k.Principal.Name, o.Principal.Name),
		cmp.Compare(k.Resource.Type, o.Resource.Type), cmp.Compare(k.Resource.Name, o.Resource.Name),
		cmp.Compare(k.Operation, o.Operation), k.Host.Compare(o.Host), cmp.Compare(k.Outcome, o.Outcome))
}

// Tell adds the entries that q asks for to an answer, in no order, and what the list has forgotten.
func (l *List) Tell(a *Answer, q Question, nowMs int64) {
	age := func(ms int64) int64 { return max(0, nowMs-ms) }
	for _, e := range l.entries {
		if q.wants(e.Key) {
			told := *e
			told.FirstMs, told.LastMs = age(e.FirstMs), age(e.LastMs)
			a.Entries = append(a.Entries, told)
		}
	}
	if l.forgotMs > 0 && (!a.Overflowed || age(l.forgotMs) < a.ForgotMs) {
		a.Overflowed, a.ForgotMs = true, age(l.forgotMs)
	}
}
