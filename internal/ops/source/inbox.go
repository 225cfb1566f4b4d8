package source

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
)

// inbox reads the table in which package consumer/effect stores applied events.
type inbox struct {
	driver, dsn string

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

func (b *inbox) load(ctx context.Context, r request, add func(Row) error) error {
	if len(r.want) == 0 {
		return nil
	}
	db, err := sql.Open(b.driver, b.dsn)
	if err != nil {
		return err
	}
	defer db.Close()
	var version int
	var newest int64
	// Only read the version. A tool that reads the database must not migrate it.
	if err := db.QueryRowContext(ctx, `SELECT coalesce(max(version), 0) FROM tidemark_effect_schema`).Scan(&version); err != nil {
		return fmt.Errorf("version of the inbox: %w", err)
	}
	if err := db.QueryRowContext(ctx, `SELECT coalesce(max(applied_ms), 0) FROM tidemark_inbox WHERE scope = $1`, r.group).Scan(&newest); err != nil {
		return err
	}
	b.mu.Lock()
	before := b.newest[r.group]
	b.newest[r.group] = newest
	b.mu.Unlock()
	if newest < before && r.from != nil { // the database was restored from a backup
		return errSetBack
	}
	from := make([]string, len(r.want))
	for i, o := range r.want {
		from[i] = fmt.Sprintf("('%s', %d, %d)", strings.ReplaceAll(o.Topic, "'", "''"), o.Partition, r.from[o.Topic][o.Partition])
	}
	query := fmt.Sprintf(inboxRangesQuery, strings.Join(from, ", "))
	if version >= 3 {
		query += closedQuery
	}
	return rowsOf(ctx, db, add, query, r.group)
}

// watermarks are offsets by topic and partition. Every record below has its effect.
type watermarks map[string]map[int32]int64

// memory keeps the watermarks of the last search, so that the next one does not read the
// inbox and the log from the beginning.
type memory struct {
	mu     sync.Mutex
	groups map[string]watermarks
}

func (m *memory) of(group string) watermarks {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.groups[group]
}

func (m *memory) keep(group string, found kadm.ListedOffsets) {
	kept := watermarks{}
	found.Each(func(o kadm.ListedOffset) {
		if o.Err != nil {
			return
		}
		if kept[o.Topic] == nil {
			kept[o.Topic] = map[int32]int64{}
		}
		kept[o.Topic][o.Partition] = o.Offset
	})
	m.mu.Lock()
	defer m.mu.Unlock()
	if delete(m.groups, group); len(kept) > 0 {
		m.groups[group] = kept
	}
}
