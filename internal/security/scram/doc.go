// Package scram has the arithmetic of SCRAM (RFC 5802) that both the controller, which stores
// credentials, and the broker, which checks them, need. The exchange of messages is not here.
//
// A password is used as it is, without SASLprep, as in Apache Kafka.
package scram
