// Package disk measures the disk without a broker, and reads what Linux tells about it. It also waits until
// the disk rests, so that one system's writes and deletions do not fall into the measure of the next.
package disk
