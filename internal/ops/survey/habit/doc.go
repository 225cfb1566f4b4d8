// Package habit learns from a group's past how often it commits (Rhythm), how fast it is (Trend), and whether its
// members last (Lives). It does no I/O and reads no clock. A view feeds it its own readings, or the series of the nodes.
//
// A failure is never learned as a rhythm:
//   - A pause counts only once it has ended, with a commit of all that waited at its beginning.
//   - A pause does not count if a member came or went, so evictions and restarts teach nothing.
//   - It takes three pauses in a row, and the shortest counts.
//   - A rhythm never grows. A group that has committed promptly is held to that.
//
// Nothing is learned from less than a minute and a half, so a short stall of a machine changes no verdict.
package habit
