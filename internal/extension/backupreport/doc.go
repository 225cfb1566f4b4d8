// Package backupreport is the question by which a tool asks a broker about its restore points, or for a new one, and the
// answer. Both are JSON in a tagged field of DescribeCluster (docs/formats/restore-points.md).
package backupreport
