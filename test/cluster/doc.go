// Package cluster breaks clusters of three real processes under load. It kills and pauses
// nodes, cuts their networks and their power, and fills their disks. Afterwards no record may
// be lost, duplicated, reordered or have vanished, no committed offset may have gone back,
// and all replicas must hold the same bytes.
//
// The clusters are secured: SASL_SSL for clients, mutual TLS between nodes, and ACLs. The load runs
// as a user with only the rights that it needs. With -open there is none of that.
//
// With -used, each cluster is one that has been in use (used_test.go). Its controllers are separate, unless a test needs
// combined nodes. Its brokers differ in settings and paths, and have a memory limit and two disks, one of them half full.
// A week's clients have left their groups, transactional ids and producers, of which none may be forgotten.
//
// TestRandomOperator lets features meet. In a seeded order it moves partitions, changes topics, users
// and ACLs and replaces disks, with kills and power cuts right after, and compares every node with a
// model of what was acknowledged. A new feature adds a row to its steps.
// Some steps pause, cut off or starve a leader under a producer with acks=1 and consumers that start meanwhile.
// For an hour with a new seed:
//
//	go test ./test/cluster -v -artifacts -timeout 90m -run TestRandomOperator -operator.for=1h
//
// TestClientsKeepTheirRecords counts the records of each client library that the manual lists as tested. A new library
// needs a row in both lists, and a program in test/conformance/clients/ledger.
//
// TestQueues adds a share group on a compacted topic with transactions. With -queues or -soak, the
// tests of faults have one too.
//
// Networks are cut between network namespaces and power on loop disks, which needs root. With
// -soak, each test adds many faults in a random order, and the slow tests run too.
package cluster
