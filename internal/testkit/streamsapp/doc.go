// Package streamsapp plays the members of a streams group (KIP-1071) with raw requests, for tests that need no
// Java. A member builds its heartbeats and takes their responses, with or without a connection.
package streamsapp
