package outbox

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Programs in other languages insert rows with SQL of their own, so a row may be anything that the
// table accepts. One that is no message must not stop the others.

// parseHeaders reads the column headers: a list as Add writes it, or an object of strings.
func parseHeaders(column string) (headers []kgo.RecordHeader, err error) {
	if json.Unmarshal([]byte(column), &headers) == nil {
		return headers, nil
	}
	var texts map[string]string
	if json.Unmarshal([]byte(column), &texts) != nil {
		return nil, errors.New(`its headers are neither {"NAME": "TEXT"} nor [{"Key": "NAME", "Value": "BASE64"}]`)
	}
	headers = nil // the first attempt may have left some
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		headers = append(headers, kgo.RecordHeader{Key: name, Value: []byte(texts[name])})
	}
	return headers, nil
}

const (
	topicLetters  = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
	maxTopicBytes = 249
	// maxMessageBytes bounds a row whatever its topic takes. A round that cannot be sent within half of the lease
	// would be tried for ever, and hold up all others.
	maxMessageBytes = 16 << 20
)

func (m Message) sizeBytes() int {
	size := len(m.ID) + len(m.Key) + len(m.Value)
	for _, h := range m.Headers {
		size += len(h.Key) + len(h.Value)
	}
	return size
}

// check returns why a message cannot be sent to any cluster.
func (m Message) check() error {
	switch t := m.Topic; {
	case m.ID == "":
		return errors.New("its event id is empty")
	case t == "" || t == "." || t == ".." || len(t) > maxTopicBytes || strings.Trim(t, topicLetters) != "":
		return errors.New("its topic is not a valid name")
	case m.sizeBytes() > maxMessageBytes:
		return fmt.Errorf("it has %d bytes, and the publisher's own limit is %d MiB", m.sizeBytes(), maxMessageBytes>>20)
	}
	return nil
}

// setAside marks the rows of a round that are no messages as poison. If there are any, the round is
// void, because it may have later rows of their keys.
func (p *Publisher) setAside(ctx context.Context, round []Row) (void bool, err error) {
	for _, r := range round {
		if r.flaw == nil {
			continue
		}
		if err := p.call(ctx, "mark a row as poison", func(ctx context.Context) error {
			_, err := p.box.db.Exec(ctx, `UPDATE tidemark_outbox SET status = 3, error = $1 WHERE position = $2 AND status = 0`, r.flaw.Error(), r.Position)
			return err
		}); err != nil {
			return false, err
		}
		p.o.Logger.Error("outbox row is no message and holds its key", "scope", p.box.scope, "id", r.Message.ID, "error", r.flaw)
		void = true
	}
	return void, nil
}
