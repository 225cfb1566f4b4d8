// Package peertest plays another node, for tests of the code that talks to it.
package peertest
