// Package outbox is "tidemark outbox": the publisher of package consumer/outbox for applications
// that insert its rows with SQL, and what an operator needs beside it.
//
// Applications fill all columns of the outbox. A migration that gave them defaults would make the library of an
// earlier release refuse the database.
package outbox
