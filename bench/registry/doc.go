// Package registry measures what the schema registry costs a node, as three ratios of one run of about a minute:
//
//   - checked/unchecked: the rate of producing to a topic that checks ids, against one that does not. At least 0.9.
//   - id/healthz: the rate at which a known id is served, against /healthz. At least 0.5.
//   - growth/schemas: the memory that 10,000 schemas of 2 KB take, against their size. At most 3.
//
// Run it on a quiet machine:
//
//	go test ./bench/registry -bench . -benchtime 1x
package registry
