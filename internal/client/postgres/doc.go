// Package postgres opens every PostgreSQL connection of the commands and of the consumer library.
//
// Invariants: a connection keeps no state between transactions, so it works behind a pooler such as PgBouncer. A libpq
// parameter that pgx lacks is implemented here or refused by name.
package postgres
