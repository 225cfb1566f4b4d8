// Package seaweed gives tests a real S3 store: SeaweedFS on loopback, with its telemetry off and static keys.
//
// A test process has one server, which starts when the first Bucket is asked for. TestMain calls Stop. Each Bucket is a
// prefix of its own in that server, behind a proxy of its own that can hang, refuse or slow down.
//
// scripts/seaweedfs.sh finds or installs the program. Without it, the tests are left out.
package seaweed
