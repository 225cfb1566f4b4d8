// Package grouploss answers one question about a consumer group: did it lose records? The node and the recorder for
// Apache Kafka both call it. It is pure. Package grouphealth answers whether a group is late.
//
// A Detector compares three kinds of events: the commits that a coordinator has accepted, the runs of fetches that the
// replicas have served, and the reports of applications. Samples only carry them. It enters lost and possibly lost
// records in a Ledger, which brokers copy from each other, and keeps a BlindSpot wherever it could miss some.
//
// Invariants:
//   - A record is lost only with proof. Evidence that admits a harmless explanation makes it possibly lost, and missing
//     evidence is a blind spot.
//   - A loss ends only when it is reprocessed, acknowledged or expected, or when its group or topic is deleted.
//   - An ended loss never opens again, in whatever order ledgers are merged.
//   - Idle groups have their own share of the detector and of the ledger, so they never displace an active one.
package grouploss
