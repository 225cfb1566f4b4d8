// Package bigcluster runs the controller of a cluster that no machine could hold. The core, its loop, the
// encoding of records, raft with one voter, the metadata log on disk, the loader and the snapshots are the
// real ones. The brokers are goroutines that send heartbeats, without a network.
package bigcluster
