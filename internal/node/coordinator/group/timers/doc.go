// Package timers defines the keys of group timers.
//
// Purpose: both group protocols use the same key type, so that a shard can keep all of
// its timers in one coordinator.Timers.
package timers
