package sqlstore

import (
	"context"
	"database/sql"
	"fmt"
	"hash/crc32"
	"io/fs"
	"path"
	"sort"
	"strings"
	"time"
)

// Schema is a set of migrations: files <dialect>/NNNN_name.sql, numbered from 1.
type Schema struct {
	// Table records which migrations ran. It also names the schema.
	Table string
	Files fs.FS
	// Optional are columns that programs may do without. They are added outside the migrations, because
	// a program refuses a schema whose version it does not know.
	Optional []Column
}

// Column is a column of text whose default is the empty string.
type Column struct{ Table, Name string }

func (c Column) exists(ctx context.Context, q Querier, d Dialect) (found bool, err error) {
	query := "SELECT count(*) > 0 FROM pragma_table_info($1) WHERE name = $2"
	if d == Postgres {
		// A table further down the search path belongs to somebody else if this role could create its own.
		query = `SELECT count(*) > 0 FROM pg_attribute JOIN pg_class c ON c.oid = attrelid JOIN pg_namespace n ON n.oid = relnamespace
			WHERE attrelid = to_regclass($1) AND attname = $2
			AND (nspname = current_schema() OR NOT has_schema_privilege(current_schema(), 'CREATE'))`
	}
	err = q.QueryRowContext(ctx, query, c.Table, c.Name).Scan(&found)
	return found, err
}

type migration struct {
	version int
	name    string
	text    string
}

// Migrate brings the database to the newest version of the schema and returns that
// version. All migrations run in one transaction. If one fails or the process crashes,
// the schema stays as it was.
func (s Schema) Migrate(ctx context.Context, db *sql.DB, d Dialect) (int, error) {
	if err := d.Check(); err != nil {
		return 0, err
	}
	all, err := s.migrations(d)
	if err != nil {
		return 0, err
	}
	database, have, statements := Database{db, d}, 0, []statement(nil)
	plan := func(q Querier) (err error) {
		have, statements, err = s.plan(ctx, q, d, all)
		return err
	}
	err = database.Read(ctx, plan)
	if err == nil && len(statements) > 0 {
		err = database.Write(ctx, func(q Querier) error {
			if err := run(ctx, q, s.begin(d)); err != nil {
				return err
			}
			if err := plan(q); err != nil { // another process may have migrated meanwhile
				return err
			}
			return run(ctx, q, statements)
		})
	}
	if err != nil {
		return have, fmt.Errorf("schema %s: %w", s.Table, err)
	}
	return len(all), nil
}

// begin waits for other migrations, and creates the table of versions.
func (s Schema) begin(d Dialect) (steps []statement) {
	if d == Postgres { // there, two concurrent CREATE TABLE IF NOT EXISTS can fail
		steps = append(steps, statement{"wait for other migrations", "SELECT pg_advisory_xact_lock($1)", []any{int64(crc32.ChecksumIEEE([]byte(s.Table)))}})
	}
	create := "CREATE TABLE IF NOT EXISTS " + s.Table + " (version integer PRIMARY KEY, name text NOT NULL, applied_ms bigint NOT NULL)"
	return append(steps, statement{purpose: "create the table", text: create})
}

// statement is a step of a migration. Its purpose is for errors.
type statement struct {
	purpose, text string
	args          []any
}

// plan returns the version of the schema, and the statements that bring it up to date. It only reads, because
// PostgreSQL checks the CREATE privilege even for CREATE TABLE IF NOT EXISTS on a table that exists.
func (s Schema) plan(ctx context.Context, q Querier, d Dialect, all []migration) (have int, steps []statement, err error) {
	exists, err := Column{s.Table, "version"}.exists(ctx, q, d)
	if exists {
		err = q.QueryRowContext(ctx, "SELECT coalesce(max(version), 0) FROM "+s.Table).Scan(&have)
	}
	if err != nil {
		return 0, nil, err
	}
	if newest := len(all); have > newest {
		return have, nil, fmt.Errorf("it has version %d, this program knows up to %d: use a newer program", have, newest)
	}
	for _, m := range all[max(have, 0):] {
		steps = append(steps, m.statements(s.Table)...)
	}
	for _, c := range s.Optional {
		if exists, err := c.exists(ctx, q, d); err != nil {
			return have, nil, err
		} else if !exists {
			add := "ALTER TABLE " + c.Table + " ADD COLUMN " + c.Name + " text NOT NULL DEFAULT ''"
			steps = append(steps, statement{purpose: "add the column " + c.Name + " to " + c.Table, text: add})
		}
	}
	return have, steps, nil
}

func (m migration) statements(table string) (steps []statement) {
	purpose := fmt.Sprintf("migration %04d_%s", m.version, m.name)
	for text := range strings.SplitSeq(m.text, ";\n") {
		if strings.TrimSpace(text) != "" {
			steps = append(steps, statement{purpose: purpose, text: text})
		}
	}
	record := "INSERT INTO " + table + " (version, name, applied_ms) VALUES ($1, $2, $3)"
	return append(steps, statement{purpose, record, []any{m.version, m.name, time.Now().UnixMilli()}})
}

func run(ctx context.Context, q Querier, steps []statement) error {
	for _, step := range steps {
		_, err := q.ExecContext(ctx, step.text, step.args...)
		switch {
		case hasCode(err, "42501"): // insufficient privilege
			return fmt.Errorf(`%s: %w; run "tidemark outbox init" (with --inbox for an inbox) as the schema's owner`, step.purpose, err)
		case err != nil:
			return fmt.Errorf("%s: %w", step.purpose, err)
		}
	}
	return nil
}

func (s Schema) migrations(d Dialect) ([]migration, error) {
	files, err := fs.Glob(s.Files, path.Join("migrations", string(d), "*.sql"))
	if err != nil {
		return nil, err
	}
	sort.Strings(files)
	var all []migration
	for i, file := range files {
		b, err := fs.ReadFile(s.Files, file)
		if err != nil {
			return nil, err
		}
		number, name, ok := strings.Cut(strings.TrimSuffix(path.Base(file), ".sql"), "_")
		if !ok || number != fmt.Sprintf("%04d", i+1) {
			return nil, fmt.Errorf("schema %s: migration %s is not number %04d", s.Table, file, i+1)
		}
		all = append(all, migration{version: i + 1, name: name, text: string(b)})
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("schema %s has no migrations for %s", s.Table, d)
	}
	return all, nil
}
