// Package rest serves the schema registry by the REST API of Confluent's.
//
// Invariants:
//   - Every answer is JSON, also an error, except the bare text of a schema.
//   - Only a known id or GUID is answered without catching up with the topic. So no 404 is due to old knowledge.
//   - A subject has the ACLs of a topic (registry.TopicOf). They are checked before a refusal can say anything about it.
//   - At most half of the processors parse schemas, or two, and one user gets only half of these places.
//
// Locks: parsers.mu guards the map of users, and nothing is called under it.
package rest
