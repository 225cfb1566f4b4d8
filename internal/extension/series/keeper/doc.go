// Package keeper turns samples of offsets into series, keeps them in the store of a history, and answers questions
// about them. It also notes when one record holds a group. A node and the recorder for Apache Kafka use it alike. It
// has no clock and starts no goroutine.
//
// Invariants:
//   - A series in which nothing changes is written once an hour.
//   - Coarse points are made from the stored fine ones, so a crash loses none of them.
//   - Of a consumer's report, only numbers are kept.
//
// Locks: Keeper.mu guards the tracker, and is never held during I/O.
package keeper
