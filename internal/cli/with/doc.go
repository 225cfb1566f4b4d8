// Package with implements "tidemark with", which runs a command beside a throw-away cluster.
//
// The cluster lives in this process and in its memory, so nothing of it is left however the process ends.
//
// Tests crash and restart brokers through HTTP. Standard input belongs to the command, and an inherited descriptor
// would not reach the processes that Maven, Gradle or Jest start for their tests. A URL in the environment does.
//
// Invariants:
//   - The command starts only when the cluster serves, and the cluster ends only after the command.
//   - The exit code is that of the command.
//   - Standard output belongs to the command, or has exactly one line of JSON.
//   - The control URL listens only on loopback, and does nothing for a request that lacks its secret. It works until
//     the command has ended, also after a signal, because a test's cleanup may restart a broker.
package with
