// Package cluster implements "tidemark cluster", which shows nodes, metadata quorum,
// feature levels and partitions that lack replicas. Values that an older cluster
// does not return are left out.
package cluster
