// Package sqlstore contains what the effect store and the outbox have in common: SQL
// dialects, schema migrations, transactions, and the errors after which a transaction can be repeated.
//
// The same statements, with parameters $1, $2 and so on, run on SQLite
// (modernc.org/sqlite, in the process) and on PostgreSQL (pgx).
//
// Invariants: migrations run in order, each once, all in one transaction. A schema that a
// newer program has migrated is refused. Two processes that migrate at the same time wait
// for each other in the database. A schema that is up to date is only read.
package sqlstore
