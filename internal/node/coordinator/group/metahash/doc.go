// Package metahash computes the metadata hash of a group: 64 bits that change whenever
// something changes that the group's assignment depends on (KIP-1101).
//
// Purpose: Kafka stores the hash in ConsumerGroupMetadata records, so this one must be
// equal, bit for bit. Kafka computes XXH3 with seed 0 over the bytes that the library
// hash4j produces: integers in little endian, and strings as UTF-16 units followed by
// their number (Utils of Apache Kafka's group coordinator).
package metahash
