// Package lossreport is what "tidemark cluster accept-loss" and the nodes say to each other: which records a replica
// lacks, that a person gives them up, and which replica is to lead. All travel in tagged fields of Kafka's requests
// (docs/formats/wire.md).
//
// Invariant: a node that does not know these fields refuses each request that would change something.
package lossreport
