// Package transit is a broker's way to the bucket for topics with replication.path=bucket. It uploads and downloads
// packs, decides whether the bucket works, and deletes old packs. internal/node/replica fills the packs and sends the
// pointers, and docs/formats/replication.md has the protocol.
//
// Invariants:
//   - Nothing depends on a pack. After any failure, the follower gets the records from its leader.
//   - Download returns exactly the bytes that the leader has summed, or an error.
//   - Upload and Download return within their timeouts, whatever the store does.
//   - The bucket counts as working only from a successful probe until the next failure, which ends all requests.
//   - Only objects that are named like packs are deleted, and by their age alone.
//
// Packs need no lease on the bucket: their names are unique, and losing one costs only a retry.
//
// Service.mu is a leaf, and is not held during a request.
package transit
