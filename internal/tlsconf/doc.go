// Package tlsconf converts Kafka's ssl.* settings to a crypto/tls configuration.
//
// It implements the rules of SslConfigs, SslFactory and DefaultSslEngineFactory in
// Apache Kafka 4.4: which settings can be combined, the formats of key and trust stores
// (PEM, PKCS12, JKS), Java's names of protocols and cipher suites, and which new
// certificate may replace an old one. Brokers and the command line share it, because
// they have the same settings.
//
// Invariants:
//   - There is no I/O and no clock. Files are read through a function, and the time is
//     an argument.
//   - Every refusal is a *Problem: the key, its value unless that is secret, the
//     reason, and what to do. No text contains a password or a private key.
//   - A damaged key store causes an error and never a panic.
package tlsconf
