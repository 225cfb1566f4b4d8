// Package registryservice keeps a broker's copy of the schema registry in step with the topic _schemas, and writes
// changes to it.
//
// The registry has no leader of its own. Each broker reads the committed records from the leader of the topic's only
// partition, and decides by itself. The leader appends its records only if the log ends where the broker has stopped
// reading. If another broker was first, this one reads on and decides again. Service is both sides of that: every
// broker answers as a leader (leader.go), and one that is asked about schemas also follows (follow.go).
//
// Invariants:
//   - The copy has only committed records, in their order and with none left out that compaction has not removed
//     before the copy was begun. Otherwise the topic is read anew.
//   - What Current returns has every change that any broker had confirmed before the call.
//   - An id that a registration has returned is never given again, whatever the topic loses (highest_ids.go).
//   - A broker that is never asked runs no goroutine and keeps no copy.
//
// Locks: one goroutine reads the topic, and publishes snapshots that need no lock. Service.mu guards the round that
// requests wait for, and nothing is called under it. Service.turn lets one change of this broker run at a time.
package registryservice
