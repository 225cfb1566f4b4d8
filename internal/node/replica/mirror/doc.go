// Package mirror decides what the leader of a mirror's partition does with the answers of the source: append the
// batches, start again, or hold. Package mirrorfetch asks the source, and package replica changes the log.
//
// A Copy lives for one leader epoch. It first asks for the last batch that the log has, and appends only when the
// source has the same one. The two logs are then known to be the same up to there, and stay so while the source keeps
// its leader epoch and the connection. Anything else, and every error, leads to a new comparison.
//
// Invariants:
//   - Nothing is appended before the comparison, unless one side no longer has the batch.
//   - A Step changes the log only if Step.Fits says so under the lock of the append. In the state stopped, only the
//     load of a restore does.
//   - Only StartAgain removes records, and only in the state starting. A copy that has been found ahead of the source,
//     or different from it, never starts again. A new leader cannot know of that, so it starts again only after a
//     comparison of its own, or when a person says so.
package mirror
