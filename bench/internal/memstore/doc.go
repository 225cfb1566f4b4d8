// Package memstore is a bucket in memory with the API of S3, on loopback, whose delays and failures a benchmark chooses.
// It checks no signatures and computes no checksums, because it shares the cores with the nodes.
//
// Store.mu guards the objects, and is not held during a delay.
package memstore
