// Package mirror tests mirrors as an operator uses them: two clusters of real processes, and the commands of the
// binary.
//
// In the gate the source is Tidemark. With TESTKIT_SOAK=1, as in "make soak", the tests also run with Apache Kafka as
// the source, and those with three nodes on each side run too. KAFKA_VERSION chooses its release.
//
// A site (site_test.go) is such a pair of clusters. The commands know them as the contexts "old" and "new".
package mirror
