package source

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	_ "github.com/jackc/pgx/v5/stdlib" // the driver "pgx"
	"github.com/twmb/franz-go/pkg/kgo"
	_ "modernc.org/sqlite" // the driver "sqlite"

	"github.com/tidemark-io/tidemark/consumer/quarantine"
	"github.com/tidemark-io/tidemark/internal/client/logbounds"
	"github.com/tidemark-io/tidemark/internal/client/logread"
)

// effectLine is one line of an effects file, or the value of a record in an effects
// topic.
type effectLine struct {
	Topic     string `json:"topic"`
	Partition *int32 `json:"partition"`
	Offset    *int64 `json:"offset"`
	Last      *int64 `json:"last"` // end of the range that starts at Offset
	Effect    *int64 `json:"effect"`
	Outcome   string `json:"outcome"`
}

func (l effectLine) row() (Row, error) {
	if l.Topic == "" || l.Partition == nil || l.Offset == nil && l.Effect == nil {
		return Row{}, fmt.Errorf(`an effect needs "topic", "partition" and "offset" (or "effect")`)
	}
	r := Row{Topic: l.Topic, Partition: *l.Partition, Effect: l.Effect, Outcome: l.Outcome}
	if l.Offset != nil {
		r.Offset = *l.Offset
	}
	if l.Last != nil {
		r.Last = *l.Last
	}
	return r, nil
}

func parse(text []byte) (Row, error) {
	var l effectLine
	if err := json.Unmarshal(text, &l); err != nil {
		return Row{}, err
	}
	return l.row()
}

// fromFile returns a loader for a file with one JSON object per line.
func fromFile(path string) loader {
	return func(ctx context.Context, _ request, add func(Row) error) error {
		return ReadLines(ctx, path, func(text []byte) error {
			row, err := parse(text)
			if err != nil {
				return err
			}
			return add(row)
		})
	}
}

// Bounds of reading a file.
const (
	maxLineBytes = 1 << 20
	lookEvery    = 10_000 // lines between two looks at the context
)

// ReadLines calls each for every line of a file of JSON objects. It leaves out empty lines,
// and an unfinished object at the end: its writer is still at work, or has died.
func ReadLines(ctx context.Context, path string, each func([]byte) error) error {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() { // opening a pipe may wait for ever
		return fmt.Errorf("%s is not a regular file: save its lines in one", path)
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	in := bufio.NewReaderSize(f, maxLineBytes)
	for n, last := 1, false; !last; n++ {
		if n%lookEvery == 0 && ctx.Err() != nil {
			return ctx.Err()
		}
		text, err := in.ReadSlice('\n')
		text, last = bytes.TrimSpace(text), errors.Is(err, io.EOF)
		switch {
		case errors.Is(err, bufio.ErrBufferFull):
			return fmt.Errorf("%s, line %d is longer than %d bytes", path, n, maxLineBytes)
		case err != nil && !last:
			return err
		case len(text) == 0 || last && unfinished(text):
			continue
		}
		if err := each(text); err != nil {
			return fmt.Errorf("%s, line %d: %w", path, n, err)
		}
	}
	return nil
}

// unfinished reports whether text is only the beginning of a JSON value.
func unfinished(text []byte) bool {
	return errors.Is(json.NewDecoder(bytes.NewReader(text)).Decode(new(any)), io.ErrUnexpectedEOF)
}

// fromSQL returns a loader that runs the user's query.
func fromSQL(driver, dsn, query string) loader {
	return func(ctx context.Context, r request, add func(Row) error) error {
		db, err := sql.Open(driver, dsn)
		if err != nil {
			return err
		}
		defer db.Close()
		var args []any
		if strings.Contains(query, "$1") {
			args = append(args, r.group)
		}
		return rowsOf(ctx, db, add, query, args...)
	}
}

// rowsOf runs a query and calls add for every row. It finds the columns by their names.
func rowsOf(ctx context.Context, db *sql.DB, add func(Row) error, query string, args ...any) error {
	rows, err := db.QueryContext(ctx, query, args...)
	if err != nil {
		return err
	}
	defer rows.Close()
	columns, err := rows.Columns()
	if err != nil {
		return err
	}
	for rows.Next() {
		var l effectLine
		into, err := targets(columns, &l)
		if err != nil {
			return err
		}
		if err := rows.Scan(into...); err != nil {
			return err
		}
		row, err := l.row()
		if err != nil {
			return err
		}
		if err := add(row); err != nil {
			return err
		}
	}
	return rows.Err()
}

func targets(columns []string, l *effectLine) ([]any, error) {
	into := make([]any, len(columns))
	for i, c := range columns {
		switch strings.ToLower(c) {
		case "topic":
			into[i] = &l.Topic
		case "partition", "part":
			into[i] = &l.Partition
		case "offset", "off":
			into[i] = &l.Offset
		case "last":
			into[i] = &l.Last
		case "effect":
			into[i] = &l.Effect
		case "outcome":
			into[i] = &l.Outcome
		default:
			into[i] = new(any)
		}
	}
	return into, nil
}

// fromTopic returns a loader for a topic of effect lines or a quarantine topic. It reads
// up to the log end at the time of the call.
func fromTopic(topic string, cl *kgo.Client) loader {
	return func(ctx context.Context, _ request, add func(Row) error) error {
		return ReadTopic(ctx, cl, topic, func(r *kgo.Record) error {
			if _, _, ok := quarantine.Marked(r.Headers); ok {
				return nil
			}
			row, err := fromRecord(r)
			if err == nil {
				err = add(row)
			}
			if err != nil {
				return fmt.Errorf("%s/%d offset %d: %w", r.Topic, r.Partition, r.Offset, err)
			}
			return nil
		})
	}
}

// fromRecord returns the origin of a quarantined record, or the effect in the value of
// any other record.
func fromRecord(r *kgo.Record) (Row, error) {
	o, ok, err := quarantine.Parse(r.Headers)
	if err != nil {
		return Row{}, err
	}
	if ok {
		return Row{Topic: o.Topic, Partition: o.Partition, Offset: o.Offset, Outcome: "quarantined"}, nil
	}
	return parse(r.Value)
}

// ReadTopic calls each for every record of a topic, up to the log end at the time of the
// call. It fails if a partition cannot be read.
func ReadTopic(ctx context.Context, cl *kgo.Client, topic string, each func(*kgo.Record) error) error {
	logs, err := logbounds.Read(ctx, cl, topic)
	if err == nil {
		err = logs.Err()
	}
	if err != nil {
		return fmt.Errorf("topic %s: %w", topic, err)
	}
	spans := logread.Spans{}
	for _, partition := range logs.Topics[topic].Partitions {
		start, err := logs.Find(logs.LogStart, topic, partition)
		end, endErr := logs.Find(logs.LastStable, topic, partition)
		if err := cmp.Or(err, endErr); err != nil {
			return fmt.Errorf("%s/%d: %w", topic, partition, err)
		}
		spans.Put(topic, partition, logread.Span{First: start.Offset, End: end.Offset})
	}
	for log := logread.New(cl, spans, kgo.ReadCommitted()); len(log.Left) > 0; {
		records, err := log.Next(ctx)
		if err != nil {
			return err
		}
		for _, r := range records {
			if err := each(r); err != nil {
				return err
			}
		}
	}
	return nil
}
