// Package wire decodes requests from frames and encodes responses.
//
// It does what is needed between a size-prefixed frame and kmsg: request and response
// headers, the version check before any decoding, and limits on array lengths that a
// hostile client cannot bypass. The two frequent messages that carry records have code
// of their own, so that records are not copied: the Produce decoder's records point
// into the frame, and the Fetch encoder's records are file ranges. docs/formats/wire.md
// has the byte tables.
//
// Invariants:
//   - No input causes a panic.
//   - Decoding allocates at most what Estimate returned.
//   - A Payload owns its file references until Release.
package wire
