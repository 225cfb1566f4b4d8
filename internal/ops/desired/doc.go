// Package desired keeps topics, users, ACLs and quotas as code. It reads and writes the file of "tidemark apply"
// (docs/reference/apply.md), compares it with a cluster, and makes the difference of the plans of the packages admin
// and access.
//
// Parse, Diff and Export are pure. ReadState and Prepare only read the cluster.
//
// Invariants:
//   - Without Options.Prune nothing is removed, and with it nothing of a kind that the file does not have. No topic is
//     ever deleted or gets more partitions.
//   - All refusals are known before the first change.
//   - What the cluster keeps for itself is neither exported nor changed.
//   - No error and no line has a password, or any value that stands below a user in the file.
package desired
