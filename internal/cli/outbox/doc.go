// Package outbox is "tidemark outbox": the publisher of package consumer/outbox for applications
// that insert its rows with SQL, and what an operator needs beside it.
package outbox
