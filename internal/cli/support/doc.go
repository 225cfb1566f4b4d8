// Package support has "tidemark support bundle", which writes one archive about a cluster for somebody who is to help.
//
// The state and the settings come over the Kafka protocol (state.go, settings.go), and metrics and profiles from the
// admin listeners of Tidemark's nodes (nodes.go). A part that fails becomes a gap in the archive, and the rest goes on.
//
// Invariants:
//   - No record is fetched. What consumers store beside their offsets is left out too, because it may quote one.
//   - Each file has only the fields that are listed here, so a new field of package cluster does not get in by itself.
//   - No password, key or token gets into the archive. That is why it lacks /debug/pprof/cmdline.
//   - A password is sent only to a listener that asks for it, over HTTPS or on loopback.
//   - The size of each file, the size of all, and the time are limited.
//
// Locks: bundle.mu guards all of a bundle.
package support
