package source

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
)

// inbox reads the table in which package consumer/effect stores applied events.
type inbox struct {
	db database

	mu     sync.Mutex
	newest map[string]int64 // by group: when the last effect was written
}

// inboxRangesQuery returns effects as ranges of offsets, because there are far fewer ranges
// than events. %s is replaced by the first offset to read of each partition.
const inboxRangesQuery = `SELECT topic, part AS "partition", min(off) AS "offset", max(off) AS "last"
	FROM (SELECT i.topic, i.part, i.off, i.off - dense_rank() OVER (PARTITION BY i.topic, i.part ORDER BY i.off) AS island
		FROM (VALUES %s) AS w JOIN tidemark_inbox i
		ON i.scope = $1 AND i.topic = w.column1 AND i.part = w.column2 AND i.off >= w.column3) AS x
	GROUP BY topic, part, island`

// closedQuery is added if the schema has version 3 or higher. It returns offsets that are
// closed and have no event of their own.
const closedQuery = ` UNION ALL SELECT topic, part, first_off, last_off FROM tidemark_closed WHERE scope = $1`

// errSetBack means that remembered watermarks are not valid any more.
var errSetBack = errors.New("the database or the log was set back")

func (b *inbox) load(ctx context.Context, r request, into *closings) error {
	if len(r.want) == 0 {
		return nil
	}
	group, err := inboxGroup(ctx, b.db, r.group)
	if err != nil {
		return err
	}
	// Only read the version. A tool that reads the database must not migrate it.
	state, err := b.db.firstRow(ctx, `SELECT (SELECT coalesce(max(version), 0) FROM tidemark_effect_schema),
		(SELECT coalesce(max(applied_ms), 0) FROM tidemark_inbox WHERE scope = $1)`, group)
	if err != nil {
		return fmt.Errorf("version of the inbox: %w", err)
	}
	version, err := strconv.Atoi(state[0])
	newest, timeErr := strconv.ParseInt(state[1], 10, 64)
	if err != nil || timeErr != nil {
		return fmt.Errorf("%s: its tables are not those of the consumer library", b.db.at)
	}
	b.mu.Lock()
	before := b.newest[group]
	b.newest[group] = newest
	b.mu.Unlock()
	if newest < before && r.from != nil { // the database was restored from a backup
		return errSetBack
	}
	from := make([]string, len(r.want))
	for i, o := range r.want {
		from[i] = fmt.Sprintf("('%s', %d, %d)", strings.ReplaceAll(o.Topic, "'", "''"), o.Partition, r.from[o.Topic][o.Partition].Watermark)
	}
	query := fmt.Sprintf(inboxRangesQuery, strings.Join(from, ", "))
	if version >= 3 {
		query += closedQuery
	}
	return b.db.entries(ctx, effectsShape(b.db.at), into.addOwn, query, group)
}

// memory keeps the watermarks of the last search, so that the next one does not read the
// inbox and the log from the beginning.
type memory struct {
	mu     sync.Mutex
	groups map[string]Found
}

func (m *memory) of(group string) Found {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.groups[group]
}

func (m *memory) keep(group string, found Found) {
	kept := Found{}
	for _, partitions := range found {
		for _, p := range partitions {
			if p.Err == nil {
				kept.put(p)
			}
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if delete(m.groups, group); len(kept) > 0 {
		m.groups[group] = kept
	}
}
