// Package access tests "tidemark user", "tidemark acl" and "tidemark apply", observe mode, the audit log and
// examples/secure against real processes. What needs only the standard protocol also runs on Apache
// Kafka in "make soak".
package access
