// Package server assembles a node: it opens the data directories, starts the parts in
// order, and stops them again.
//
// It decides only the roles, the order and what happens when a part fails. Everything
// else is decided in the packages below. A single node is a cluster of one and starts
// like a node of a large cluster: it formats its data directories, elects itself,
// registers with itself over the controller listener, and is unfenced by its own
// controller.
//
// Server has the order of the start, brokerRole and controllerRole have the parts of one role, and
// base has what both use. A new part gets a field in its role and a function that starts it. That
// function also says how it stops (onStop) and which metrics it has (collect).
//
// Invariants:
//   - Clients are accepted only after the controller has unfenced this broker, and with the metadata of that moment.
//   - A clean stop writes the clean-shutdown marker last.
//   - A start changes files that it has refused only on the word of an active controller (mend.go).
//   - A file that is removed under a running node costs at most another start in the same process (restart.go).
//   - A failed metadata log ends the process. A failed data directory does not.
//
// Locks: one goroutine uses Server. Callbacks only pass on what happened.
//
// Why it is so:
//   - A broker has three connections to the controller: for heartbeats, for changes of the ISR, and for the rest.
//     None can hold up another.
//   - A stop first answers the appends that it has accepted, and then its leaderships move. The other order would
//     be some milliseconds faster, but producers that are not idempotent would write their last batches twice.
//   - Retention starts only when the topics' settings are known. Coordinators get each image before the replicas,
//     and load only after the broker has read its own registration.
//   - A secured single node locks its own controller (owncontroller.go). Its default listener on loopback gets
//     SCRAM, with a super user whose name and password are random at each start.
//   - The first start of a share partition is stored for good, and the leader may not have applied the group's
//     setting yet. So it asks the controller how far the log goes (newest_image.go).
package server
