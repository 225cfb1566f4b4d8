package source

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/consumer"
)

// askedIDs is how many ids one query asks an inbox about.
const askedIDs = 500

// closeRepeats closes the records whose event an inbox has applied from another offset. It has one
// row for each event, so a record that was sent twice gets none. Only committed records count,
// because the group has not looked at the others yet.
func (ws walks) closeRepeats(ctx context.Context, group string, inboxes []*inbox, records []*kgo.Record) error {
	if len(inboxes) == 0 {
		return nil
	}
	var open []*kgo.Record
	for _, r := range records {
		if w := ws.of(r.Topic, r.Partition); r.Offset < w.commit && w.source.next(r.Offset) == r.Offset && eventID(r) != "" {
			open = append(open, r)
		}
	}
	for some := range slices.Chunk(open, askedIDs) {
		applied := map[string]bool{}
		for _, b := range inboxes {
			if err := b.applied(ctx, group, some, applied); err != nil {
				return err
			}
		}
		for _, r := range some {
			if !applied[eventID(r)] {
				continue
			}
			if err := ws.of(r.Topic, r.Partition).source.set.add(r.Offset, r.Offset); err != nil {
				return err
			}
		}
	}
	return nil
}

// eventID returns the id that "tidemark push" gives the event of a record, or "" if no header has
// one that a column of text can hold.
func eventID(r *kgo.Record) string {
	for _, name := range []string{consumer.HeaderEventID, "ce_id"} {
		if id := headerValue(r, name); len(id) > 0 && utf8.Valid(id) && !slices.Contains(id, 0) {
			return string(id)
		}
	}
	return ""
}

// applied adds the ids of those records whose events are in the inbox.
func (b *inbox) applied(ctx context.Context, group string, records []*kgo.Record, into map[string]bool) error {
	group, err := inboxGroup(ctx, b.db, group)
	if err != nil {
		return err
	}
	args, places := []any{group}, make([]string, len(records))
	for i, r := range records {
		args, places[i] = append(args, eventID(r)), fmt.Sprint("$", i+2)
	}
	return b.db.query(ctx, func(found batch) error {
		for _, row := range found.rows {
			into[*row[0]] = true // it is not NULL, because it equals an argument
		}
		return nil
	}, "SELECT event_id FROM tidemark_inbox WHERE scope = $1 AND event_id IN ("+strings.Join(places, ", ")+")", args...)
}
