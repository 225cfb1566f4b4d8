// Package streams is the state machine of one streams group (KIP-1071; StreamsGroup and the streams part of
// GroupMetadataManager of Apache Kafka 4.4).
//
// Purpose: turn StreamsGroupHeartbeat requests into records and responses. The first member brings the
// application's topology. With the cluster's topics it makes a plan: how many tasks there are, which internal
// topics are missing, or why the application cannot run. The assignor deals the tasks, and each member moves
// towards its part with its own heartbeats. The epochs are those of package consumer.
//
// Invariants:
//   - Only Replay changes what the log says, and the order of records with different keys does not matter.
//   - A task is active in at most one member. The next one gets it only after the last has confirmed that it
//     gave it up, has left, or was fenced.
//   - Two members of one process never hold the same task, in whatever role. They share its directory.
//   - A heartbeat that changes nothing writes nothing, and looks only at the member's own tasks.
//   - A refused request changes nothing.
//
// Plans, timers, task offsets and a request to shut down are not in the log.
//
// Differences from Kafka: an empty group accepts a new topology. A topology that can never work is refused at
// once, also while its sources are missing. A member that has missed a response gets its tasks again. Standby
// tasks are spread over the values of the rack-aware tags.
//
// A plan is kept until a topic changes. The handler creates the internal topics, in the name of the member whose
// heartbeat found them missing, and adds its last failure to the status. Who holds a task is counted and not named
// (seat), so the records of a compacted log may come in any order. A task that has to move goes to a member with
// its standby task, or else to the one that reports the newest state on its disk.
package streams
