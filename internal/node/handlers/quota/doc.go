// Package quota decides how long a client must pause so that it stays within its quota. It
// has the rules of ClientQuotaManager and DefaultQuotaCallback in Apache Kafka 4.4
// (KIP-13, KIP-55, KIP-124, KIP-219).
//
// A quota is an average rate. A client that was idle for a while may use the quota of a
// whole window at once, which is ten seconds by default. If it uses more, Record returns
// how long it must pause. The server sends the response without delay, and the response
// names the pause. Until the pause is over, the server reads nothing more from the
// connection.
//
// Quotas are set for users, for client ids, for both together, and for the defaults of each.
// The most specific one counts (see limits.find). Clients that a quota covers as a whole,
// such as all clients of a user, share it.
//
// Changes of topics (KIP-599) and the connections of an address (KIP-612) are measured in the
// same way, but refused instead of delayed: see Mutate and Connect.
//
// Invariants:
//   - A client without a quota is never measured.
//   - In the long run, a client that obeys the pauses uses no more than its quota.
//   - The number of clients that are remembered is bounded.
//
// A Core has no locks. The caller makes one call at a time.
package quota
