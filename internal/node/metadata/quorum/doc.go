// Package quorum replicates the cluster's metadata log: a raft group whose log is the
// partition __cluster_metadata-0, stored in Kafka's own formats.
//
// go.etcd.io/raft/v3 decides elections and commits; this package stores and sends what
// raft asks for. Raft's concepts map to Kafka's like this:
//   - A raft entry is one record batch, and its term is the batch's leader epoch. See
//     metaLog for how indexes map to offsets.
//   - The empty entry that starts each raft term is Kafka's LeaderChange control batch. A
//     leader adds KRaftVersion and Voters records to it when the log has none yet, or
//     when its own endpoints changed (KIP-853).
//   - Raft's configuration is the last Voters record in the log, and its learners are the
//     controllers without a vote (see members.go).
//   - Raft's hard state is the quorum-state file. It holds term and vote. The commit
//     index is not stored: raft learns it again after a start.
//
// Apache Kafka's tools can therefore read the directory. internal/node/storage/checkpoint
// replaces the small files (quorum-state, raft-index-checkpoint) atomically.
//
// Invariants:
//   - A batch counts towards a majority, reaches a listener or is acknowledged only after
//     it was fsynced. Heartbeats do not wait for that (see handleReady).
//   - quorum-state is durable before the node sends anything of its term.
//   - A failed fsync is never retried. The node stops, calls Options.OnFatal and
//     acknowledges nothing more.
//   - Record offsets have no gaps. Propose fixes a batch's base offset; the batch either
//     commits there or is lost.
//   - A start cuts the log at the first torn or corrupt batch. After a crash, that loses
//     only bytes that were never acknowledged. A voter refuses to start if more is missing,
//     and has changed no file by then (see evidence.go). Its node may then replace the log (see replace.go).
//   - A voter whose log is empty, or is known to be an old copy, gives no vote until it has
//     caught up with a leader, unless all voters are empty (see catchup.go).
//   - The voters change by one node at a time, and a snapshot has those of its own offset.
//   - A voter stops rather than give up a change of the metadata that it knows to be
//     committed (see committedEndFile).
//
// Goroutines and locks: one goroutine (run) drives raft and calls the listeners, and
// another (writeLoop) writes the log. An observer has no raft, so run both writes the log
// and calls the listeners. Node.mu guards the raft state machine. It is never held during a
// write or a callback. metaLog.mu guards the index of the log; no other lock is taken while
// holding it.
//
// Why it is so:
//   - Kafka's format has no place for raft's index. So it is counted from the batches, starting from
//     raft-index-checkpoint, which each snapshot updates. A hole in the offsets is always damage here.
//   - Heartbeats do not wait for the disk, so a leader with a hanging disk looks healthy. It hands over by itself
//     (election.go).
//   - Each raft message says who and where its sender is, since a voter that was down may know none of today's
//     voters. A controller that hears no leader announces itself (announce.go), which serves new, removed and moved
//     nodes.
//   - "cluster recover" writes one snapshot (stopped.go). Its rename decides, and its offset is so far ahead that
//     every other node fetches it and needs no cleaning by hand.
//   - The voters of Apache Kafka begin again from one snapshot (adopt.go). Making the newest log the only voter
//     would need no copying of files. But a static quorum cannot change its voters, and the metadata would have one
//     copy until the others had joined.
//   - A broker follows only its own history (observer_history.go). A snapshot cannot be compared with that, so
//     package server ends a broker that gets one without itself and its topics, before anything is deleted.
//   - A format writes bootstrap.checkpoint, which Kafka 4.3 and 4.4 read. A start also reads the first snapshot,
//     where 4.4 puts the same records (format.go).
package quorum
