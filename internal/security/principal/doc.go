// Package principal says who a client is: its principal, which ACLs and quotas name, and its identity,
// which adds where it connected from and how it proved its name.
// It also has the rules that turn the names in certificates and Kerberos tickets into principals.
//
// Invariants:
//
//   - An Identity does not change once others can see it. A new login makes a new one.
//   - A client that has proved nothing is Anonymous, as in Apache Kafka.
package principal
