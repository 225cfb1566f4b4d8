// Package quorumnet connects a node of internal/node/metadata/quorum to the controller listeners of the
// others. It sends raft messages and announcements, and fetches the log and snapshots. The
// connections are those of internal/node/peer; package handlers has the receiving side.
//
// Invariants:
//   - Send never blocks. What a slow or dead voter does not take is dropped, and raft sends
//     it again.
//   - A connection that does not answer within controller.quorum.request.timeout.ms is
//     replaced. After a network failure we do not wait for TCP's ever longer pauses.
//
// Goroutines and locks: each other voter has one goroutine that sends to it. Client.mu
// guards the table of those, and is never held during I/O.
package quorumnet
