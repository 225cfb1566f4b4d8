// Package with implements "tidemark with", which runs a command beside a throw-away cluster.
//
// The cluster lives in this process and in its memory, so nothing of it is left however the process ends.
//
// Invariants:
//   - The command starts only when the cluster serves, and the cluster ends only after the command.
//   - The exit code is that of the command.
//   - Standard output belongs to the command, or has exactly one line of JSON.
package with
