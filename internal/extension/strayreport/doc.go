// Package strayreport tells of records that a broker does not serve: the stray logs in a data directory, what followers
// keep although their leaders lack it, the replicas that have no log or a gap, and a bucket that is not the cluster's.
// It also names the directories that end with a broker's container, and tells why a broker deletes nothing.
// All travel in tagged fields of DescribeLogDirs (docs/formats/wire.md).
package strayreport
