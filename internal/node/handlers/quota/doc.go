// Package quota decides how long a client must pause so that it stays within its quota. It
// has the rules of ClientQuotaManager and DefaultQuotaCallback in Apache Kafka 4.4
// (KIP-13, KIP-55, KIP-124, KIP-219).
//
// A quota is an average rate. A client that was idle for a while may use the quota of a
// whole window at once, which is ten seconds by default. What it uses beyond that is its
// debt, and it must pause until that has run off. The response names the pause, and until
// it is over, the server reads nothing more from the connection.
//
// A pause stops only one connection. So work is admitted before it is done (admit.go): a client
// in debt gets no records, and the Produce requests of one that is deep in debt wait.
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
//   - In the long run, Produce and Fetch admit no more than the quota, over any number of connections.
//   - No debt, and so no pause, is larger than MaxDebtMs and the cost of one request.
//   - The number of clients that are remembered is bounded.
//
// A Core has no locks. The caller makes one call at a time.
package quota
