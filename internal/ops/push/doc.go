// Package push hands the records of the consumer library to an application in any language: to an
// HTTP endpoint, or to a program through its standard input and output. Package contract decides
// what is sent and what an answer means; this one does the I/O.
//
// Invariants:
//   - Every delivery ends within its timeout.
//   - No reason and no error has a credential of the endpoint, or the query of its URL.
//   - A connection carries another request only if nothing came behind the last response.
//   - At most one process of a program runs at a time.
//
// Locks: Program.mu guards which process runs, and process.mu its open deliveries. Neither is held
// while the other is taken. Endpoint.mu guards the idle connections.
package push
