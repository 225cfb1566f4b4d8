package source

import (
	"context"
	"errors"
	"fmt"
)

// outboxQuery reads the table of consumer/outbox. Rows that were not sent yet (status 0)
// are no part of the ledger.
const outboxQuery = `SELECT event_id AS id, topic, part AS "partition", off AS "offset", closed_ms AS at_ms,
	CASE status WHEN 2 THEN 'acked' WHEN 1 THEN 'unknown' ELSE 'rejected' END AS outcome
	FROM tidemark_outbox WHERE status <> 0 AND ($1 = '' OR topic = $1)`

// inboxQuery reads the table of consumer/effect. It leaves out the entities, because the
// inbox itself makes sure of their order, and the rows come in no order.
const inboxQuery = `SELECT event_id AS id, topic, part AS "partition", off AS "offset", applied_ms AS at_ms, scope AS "group"
	FROM tidemark_inbox WHERE ($1 = '' OR topic = $1) AND scope = $2`

// errNeedsQuery means that a database cannot have the tables that are read by default.
var errNeedsQuery = errors.New("give a query with --sent-query or --effects-query: the consumer library keeps no outbox and no inbox in MySQL")

// readDatabase reads a ledger. In a query for effects, $1 is the group, as in OpenEffects, so
// that the same query serves both.
func (l *Ledger) readDatabase(ctx context.Context, each Each) error {
	d, o := database{l.at, l.o.Timeout}, l.o
	switch {
	case o.Query == "" && o.Owner == Sender:
		return d.entries(ctx, l.shape, each, outboxQuery, o.Topic)
	case o.Query == "":
		group, err := inboxGroup(ctx, d, o.Group)
		if err != nil {
			return err
		}
		return d.entries(ctx, l.shape, each, inboxQuery, o.Topic, group)
	}
	name, value := "topic", o.Topic
	if o.Owner == Consumer {
		name, value = "group", o.Group
	}
	query, args := d.bind(o.Query, value)
	if len(args) > 0 && value == "" {
		return fmt.Errorf("$1 in the query stands for the %s: name exactly one with --%s", name, name)
	}
	return d.entries(ctx, l.shape, each, query, args...)
}

// inboxGroup returns the group whose effects are read: the given one, or else the only one
// that the inbox has. Each group applies every event once, so the effects of two groups would
// look like second effects.
func inboxGroup(ctx context.Context, d database, given string) (string, error) {
	if given != "" {
		return given, nil
	}
	groups, err := d.firstRow(ctx, `SELECT coalesce(min(scope), ''), coalesce(max(scope), '') FROM tidemark_inbox`)
	if err != nil {
		return "", err
	}
	if groups[0] != groups[1] {
		return "", fmt.Errorf("the inbox has effects of several groups, for example %s and %s: name one with --group", groups[0], groups[1])
	}
	return groups[0], nil
}
