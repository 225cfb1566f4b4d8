// Package cluster breaks clusters of three real processes under load. It kills and pauses
// nodes, cuts their networks and their power, and fills their disks. Afterwards no record may
// be lost, duplicated, reordered or have vanished, no committed offset may have gone back,
// and all replicas must hold the same bytes.
//
// Networks are cut between network namespaces and power on loop disks, which needs root. With
// -soak, each test adds many faults in a random order, and the slow tests run too.
package cluster
