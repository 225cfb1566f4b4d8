// Package httplimit bounds what clients can hold of an HTTP server. The admin listener, the console, the exporter
// and push all serve through Serve, which limits connections. Slots limits the work that runs at once.
//
// Invariants:
//
//   - A server has at most maxConnections connections, fewer under a low ulimit -n. One address has at most a
//     quarter of them.
//   - At most maxSpare connections have a descriptor that is kept for files. They let probes through while the
//     clients of a broker hold all the others.
//   - A connection that waits for its client never keeps a new one out, not even one from the same address: a proxy
//     gives strangers and operators the same.
//
// The listener and each Slots have one lock, and call nothing while they hold it.
package httplimit
