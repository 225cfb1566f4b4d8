// Package world is one run of the simulator: a cluster of real nodes, real clients, faults, and the checks.
//
// The seed draws the ingredients (ingredients.go): the cluster, its topics, the workloads, and a few kinds of faults. Few
// kinds meet each other more often than all would. Faults come at random times, and are also aimed at events such as a
// truncation or an election (aim.go), because most losses have needed two or three steps in a row. Then the faults end,
// and the cluster must serve again without a person (verdict.go).
//
// Four checks watch the run:
//
//   - The clients compare all that they are told with a model (model.go). Probes send raw requests, also wrong ones, and
//     judge each answer when it comes (probes.go).
//   - An observer reads the offsets of every replica, every few milliseconds (observer.go), and compares what each
//     remembers with its segments (audit.go).
//   - Copies of the disks, as a power cut would leave them, go through the real recovery and are compared with the model
//     (recovery.go). That finds a missing fsync without the rare crash of all replicas that would show it to a client.
//   - Before a node removes or cuts a segment, some disk must have another copy of its records (lastcopies.go).
//
// Some runs take restore points, each of which is compared with the model (backups.go). Most of those then restore one, and
// go on with the restored cluster (restore.go).
//
// A fault may take records where the manual says so, but each such excuse has a bound and an end. A replica is excused
// until it is in sync again (excuses.go), and after a power cut only for its newest records (powercut.go). If it leads
// without them, the model drops them and goes on (losses.go). Repeats, acks=1 and retention have bounds of their own, in
// repeats.go, acksone.go and retention.go. Only stopChecking turns the checks of a partition off.
package world
