// Package cluster implements "tidemark cluster": it shows nodes, metadata quorum, feature levels
// and partitions that lack replicas, checks their health, lists and cancels moves, and unregisters
// brokers. Values that an older cluster does not return are left out.
package cluster
