// Package logins logs in to real nodes with every mechanism: with franz-go, with Debian's kcat, and in a soak with
// Kafka's Java client. Kerberos has MIT's KDC, and OAUTHBEARER an issuer in the test's process.
//
// A soak also runs the tests of the protocol on Apache Kafka, asks the JDK for the names of certificates, and lets
// ten thousand clients connect at once.
package logins
