// Package fetchsession implements incremental fetch sessions (KIP-227). With a session, a
// consumer names its partitions once; after that, requests and responses contain only
// what changed.
//
// Purpose: decide from the session id and epoch of a Fetch request which partitions it
// asks for, which results the response has to list, and which session is evicted when the
// cache is full (FetchManager, FetchContext, FetchSession and FetchSessionCacheShard of
// Apache Kafka 4.4).
//
// Invariants:
//   - A session uses topic ids (Fetch v13 and later) or topic names for its whole life.
//   - A refused request does not move the session's epoch.
//   - The cache never holds more sessions and partitions than its limits allow, nor a
//     name that is too long for a topic.
//
// The package does no locking. The caller holds one lock around each call, and none of
// them blocks.
package fetchsession
