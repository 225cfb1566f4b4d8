// Package exposure is what a node tells about who can get in without a login or without TLS, and how that
// travels in a DescribeCluster request and response. Servers and commands share it.
//
// Invariants:
//   - Times are ages, so clocks need not agree.
//   - A Report that cannot be decoded is an error, never an empty one.
package exposure
