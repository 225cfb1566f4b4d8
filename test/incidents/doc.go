// Package incidents causes incidents whose truth is known, and checks what the operator's
// commands say about them. It runs the binary, as an operator does.
//
//   - Every incident has a healthy twin: the same steps without the damage, which must pass.
//   - Senders and consumers are plain clients that keep ledgers of their own.
//   - Every incident runs on a new cluster of Tidemark. With TESTKIT_SOAK=1 it also runs on
//     Apache Kafka, where the incidents share a cluster and take turns. So names of topics and
//     groups come from site.topic and site.name.
package incidents
