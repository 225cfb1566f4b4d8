// Package cluster reads and changes a Kafka cluster for all tools: brokers, partitions, the
// metadata quorum, log bounds, groups with their commits, and settings.
//
// Invariants: what can be read in part comes as a cover.Reading that names its gaps. That
// includes the answers that a cluster shortens without an error: ListGroups leaves out the
// groups of a coordinator that has no leader, and under ACLs, ListGroups, Metadata and
// OffsetFetch leave out what the user may not describe.
//
// A broker that accepts connections and never answers costs a Reader one wait. A request that
// any broker can answer goes to a second one if the first hesitates. Requests for certain
// brokers go out side by side, and fail at once for a broker that is known to be silent. So the
// Reader routes requests itself: franz-go would look up leaders and coordinators at whichever
// broker is next.
//
// A broker that is cut off from the controller answers from old metadata, without an error. So whatever any broker
// can answer comes from one with the newest metadata. If too few brokers answer to tell, a layout has a gap (current.go).
//
// Before it blames a broker, a Reader greets its address on a new connection. That tells a broker that holds one
// request, and an address that leads to another broker, from a broker that is down (greet.go).
//
// A question that each node answers only for itself goes through AskNodes, which misses neither
// fenced brokers nor controllers.
//
// Whether a log is whole, still being copied, held or damaged, and which earlier topics it
// continues, is read in states.go and judged by package logstate.
//
// Locks: Reader.mu guards what a Reader remembers. It is never held during a request.
//
// A share group is read as a group whose commits are its first unfinished offsets (queues.go). So every tool that
// guards uncommitted records guards a share group too. Apache Kafka moves that offset one write late.
package cluster
