package messages

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/ops/messages/mask"
	"github.com/tidemark-io/tidemark/internal/ops/messages/payload"
)

// Lens turns records into what people may see of them. Pages, files and filters all get a Message and
// never the record, so none of them can tell more than the others.
type Lens struct {
	Decoder *payload.Decoder
	Masks   mask.Rules
}

// Message is a record that was decoded and masked.
type Message struct {
	// Record is a copy. A key or a value that has a schema is one line of JSON.
	kgo.Record
	KeyMasked, ValueMasked, HeadersMasked bool
	// Decoded is true if a schema was applied. Undecoded tells why one could not be.
	Decoded   bool
	Undecoded error
	// Unread is true if the registry did not give a schema. A filter may then miss the message.
	Unread bool

	// storedKey and storedValue are the bytes of the log, unless they are masked.
	storedKey, storedValue []byte
}

// Masked reports whether anything is hidden.
func (m *Message) Masked() bool { return m.KeyMasked || m.ValueMasked || m.HeadersMasked }

// Look returns the message of a record. It may ask the schema registry.
func (l Lens) Look(ctx context.Context, r *kgo.Record) *Message {
	m := &Message{Record: *r, storedKey: r.Key, storedValue: r.Value}
	key, keyErr := l.Decoder.Plain(ctx, payload.KeyOf(r))
	value, valueErr := l.Decoder.Plain(ctx, payload.ValueOf(r))
	m.Decoded, m.Undecoded = !bytes.Equal(key, r.Key) || !bytes.Equal(value, r.Value), cmp.Or(valueErr, keyErr)
	m.Unread = errors.Is(keyErr, payload.ErrUnread) || errors.Is(valueErr, payload.ErrUnread)
	rules := l.Masks.Of(r)
	if m.Key, m.KeyMasked = rules.Key(key); m.KeyMasked {
		m.storedKey = m.Key
	}
	if m.Value, m.ValueMasked = rules.Value(value); m.ValueMasked {
		m.storedValue = m.Value
	}
	m.Headers, m.HeadersMasked = rules.Headers(r.Headers, m.Masked())
	if m.Undecoded != nil && m.Masked() { // a decoder's error may quote the data
		m.Undecoded = errors.New("it names a schema, but could not be decoded")
	}
	return m
}

// MayCopy returns an error if the copy of a record would show what the masks hide of the record.
func (l Lens) MayCopy(ctx context.Context, r, copied *kgo.Record) error {
	if l.Look(ctx, r).Masked() && !l.Masks.Of(copied).Cover(l.Masks.Of(r)) {
		return fmt.Errorf("a mask hides something of it that would be visible in %s", copied.Topic)
	}
	return nil
}
