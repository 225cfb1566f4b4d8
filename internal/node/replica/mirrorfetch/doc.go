// Package mirrorfetch copies the partitions of mirrors that this broker leads from their sources. Package mirror
// decides what each answer means, and package replica appends.
//
// Each source has a link, which looks partitions up in the source's metadata and gives them to fetchers: two for each
// broker there that leads some. After an error a fetcher gives the partitions back. Each link and each fetcher has a
// goroutine and a connection of its own, so a silent source or broker holds up no other.
//
// A fetcher reads like a consumer with read_uncommitted. It uses no fetch session, so each response tells the end of
// each partition.
//
// Invariants:
//   - A partition is with its link or with one fetcher, never with two.
//   - All responses together ask for at most budgetBytes, or minResponseBytes for each fetcher. A batch that is larger
//     than its share comes whole.
//   - A broker that leads no mirror has no connection, and never reads a client file.
//
// Locks: Service.mu guards the tables of the service, link.mu the lists of a link and of its fetchers, and task.mu the
// core of one partition. None is held during I/O. Only task.mu is taken with another one held.
package mirrorfetch
