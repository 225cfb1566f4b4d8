// Package keywatch keeps the certificate and the trusted authorities of a listener up to date, for the
// connections that a node accepts and for those that it opens. Package tlsconf reads the stores.
//
// Invariants:
//   - No connection waits for a file.
//   - Keys that cannot be used never replace those that can.
//
// Locks: Keys.mu is held while files are read. Handshakes do not take it.
package keywatch
