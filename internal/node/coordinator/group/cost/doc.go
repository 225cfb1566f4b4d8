// Package cost measures what the rebalances of a consumer group or a streams group cost.
//
// A unit of work, which is a partition or a task, stops when its owner is told to give it up, leaves or
// expires. It starts when the next member gets it. All of this is soft state, and begins at 0 when a shard
// is loaded.
package cost
