// Package jaas reads the two forms in which Kafka's users write logins: one entry, as in sasl.jaas.config,
// and a JAAS file with named sections. Servers and commands share it.
//
// Invariants:
//
//   - The text holds passwords, so errors quote nothing of it, and a Module prints only its class.
//   - Reading takes time and memory in proportion to the text.
package jaas
