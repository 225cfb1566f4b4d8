package denials

import (
	"encoding/binary"
	"errors"
	"math"
	"net/netip"
)

// QuestionTag is the tagged field of DescribeCluster that has a Question in the request, and an Answer in
// the response. Apache Kafka passes over it.
const QuestionTag = 10_020

// Subject is what a question is about.
type Subject int8

// Subjects.
const (
	// Settings asks for no entries.
	Settings Subject = iota + 1
	// Refusals asks for what was Denied or Observed.
	Refusals
	// Uses asks for what was Observed or Unprotected.
	Uses
)

// Self is the node that gets the question.
const Self int32 = -1

// Question asks a node what it remembers.
type Question struct {
	Subject Subject
	// Node is Self, or a controller to which a broker shall pass the question.
	Node int32
	// Principal, written TYPE:NAME, and Host select entries unless they are zero.
	Principal string
	Host      netip.Addr
}

func (q Question) wants(k Key) bool {
	switch {
	case q.Principal != "" && q.Principal != k.Principal.String(), q.Host.IsValid() && q.Host != k.Host:
		return false
	case q.Subject == Refusals:
		return k.Outcome != Unprotected
	}
	return q.Subject == Uses && k.Outcome != Denied
}

// Answer is what a node remembers. Its times are ages in milliseconds, so clocks need not agree.
type Answer struct {
	// Problem says why the question is not answered. All else is then zero.
	Problem string
	Node    int32
	// Controllers are the voters of the metadata quorum, which have lists of their own.
	Controllers []int32
	// Own is the principal of the client if it may see only its own entries. The settings are then zero.
	Own string

	// Enabled is false if the node has no authorizer.
	Enabled, Observing, AllowIfNoACL bool
	SuperUsers                       []string

	// RunningMs is how long the node has run, and ObservedMs how much of that in observe mode.
	RunningMs, ObservedMs int64
	// Overflowed means that entries were forgotten. The newest of them was ForgotMs old.
	Overflowed bool
	ForgotMs   int64
	Entries    []Entry
}

// codec reads or writes values, so that each format is described once.
type codec struct {
	b       []byte
	reading bool
	bad     bool
}

func number[N int8 | int16 | int32 | int64](c *codec, n *N) {
	if !c.reading {
		c.b = binary.AppendVarint(c.b, int64(*n))
		return
	}
	v, size := binary.Varint(c.b)
	if size <= 0 || int64(N(v)) != v {
		c.bad, c.b = true, nil
		return
	}
	*n, c.b = N(v), c.b[size:]
}

// length codes the length of something of which each element takes at least minBytes.
func (c *codec) length(n, minBytes int) int {
	v := int32(min(n, math.MaxInt32))
	if number(c, &v); c.reading && (v < 0 || int(v) > len(c.b)/minBytes) {
		c.bad, c.b = true, nil
		return 0
	}
	return int(v)
}

func (c *codec) text(s *string) {
	n := c.length(len(*s), 1)
	if c.reading {
		*s, c.b = string(c.b[:n]), c.b[n:]
	} else {
		c.b = append(c.b, *s...)
	}
}

func (c *codec) flag(f *bool) {
	var n int8
	if *f {
		n = 1
	}
	number(c, &n)
	*f = n != 0
}

func (c *codec) address(a *netip.Addr) {
	raw := string(a.AsSlice())
	c.text(&raw)
	parsed, ok := netip.AddrFromSlice([]byte(raw))
	*a, c.bad = parsed, c.bad || !ok && raw != ""
}

func list[T any](c *codec, items *[]T, minBytes int, each func(*T)) {
	if n := c.length(len(*items), minBytes); c.reading && n > 0 {
		*items = make([]T, n)
	}
	for i := range *items {
		each(&(*items)[i])
	}
}

func (q *Question) code(c *codec) {
	number(c, (*int8)(&q.Subject))
	number(c, &q.Node)
	c.text(&q.Principal)
	c.address(&q.Host)
}

// minEntryBytes is one byte for each field of an entry.
const minEntryBytes = 13

func (a *Answer) code(c *codec) {
	c.text(&a.Problem)
	number(c, &a.Node)
	list(c, &a.Controllers, 1, func(id *int32) { number(c, id) })
	c.text(&a.Own)
	c.flag(&a.Enabled)
	c.flag(&a.Observing)
	c.flag(&a.AllowIfNoACL)
	list(c, &a.SuperUsers, 1, c.text)
	number(c, &a.RunningMs)
	number(c, &a.ObservedMs)
	c.flag(&a.Overflowed)
	number(c, &a.ForgotMs)
	list(c, &a.Entries, minEntryBytes, func(e *Entry) {
		c.text(&e.Principal.Type)
		c.text(&e.Principal.Name)
		c.address(&e.Host)
		number(c, (*int8)(&e.Resource.Type))
		c.text(&e.Resource.Name)
		number(c, (*int8)(&e.Operation))
		number(c, (*int8)(&e.Outcome))
		number(c, &e.API)
		c.text(&e.ClientID)
		c.flag(&e.Revealing)
		number(c, &e.Count)
		number(c, &e.FirstMs)
		number(c, &e.LastMs)
	})
}

// Bytes returns the value of the tagged field.
func (q Question) Bytes() []byte {
	var c codec
	q.code(&c)
	return c.b
}

// Bytes returns the value of the tagged field.
func (a Answer) Bytes() []byte {
	var c codec
	a.code(&c)
	return c.b
}

// ParseQuestion reads a question. It passes over bytes at the end, which a later release may add.
func ParseQuestion(b []byte) (q Question, err error) {
	c := codec{b: b, reading: true}
	if q.code(&c); c.bad || q.Subject < Settings || q.Subject > Uses {
		return Question{}, errors.New("the question about denials is malformed, or of a later release")
	}
	return q, nil
}

// ParseAnswer reads an answer. It passes over bytes at the end, which a later release may add.
func ParseAnswer(b []byte) (a Answer, err error) {
	c := codec{b: b, reading: true}
	if a.code(&c); c.bad {
		return Answer{}, errors.New("the answer about denials is malformed")
	}
	return a, nil
}
