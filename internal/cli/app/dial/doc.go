// Package dial connects a client to brokers, so that one that accepts connections and
// never answers does not use up the time in which the others could answer.
//
// franz-go sends a request that any broker can answer to one broker after the other, and
// waits for each. A [Dialer] ends that wait early, and refuses to connect to a silent
// broker until a probe has heard from it again. It never gives up on the only broker.
//
// Locks: Dialer.mu and conn.mu are leaves, and are not held during I/O.
package dial
