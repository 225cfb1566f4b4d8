// Package acl decides who may do what, as StandardAuthorizer does in Apache Kafka 4.4.
//
// An Index holds the access control entries, and a Policy adds the settings. Policy.Decide answers
// one question, and Policy.NearestMiss says which entry came closest to allowing it. The rules, in order:
//
//  1. A super user may do everything.
//  2. Until the entries are loaded, nobody else may do anything.
//  3. A DENY that matches beats every ALLOW.
//  4. Without a match the answer is no, unless the resource has no entry at all, for anybody, and
//     allow.everyone.if.no.acl.found is set.
//
// Invariants:
//   - An Index never changes. With and Without return a new one that shares all the rest, so a reader
//     needs no lock and never sees half of a change.
//   - A decision walks along the resource's name once, and allocates nothing.
//   - Hosts are compared as addresses and networks, so it does not matter how one is spelled.
//
// The numbers of all enumerations are those of the protocol.
package acl
