// Package mirrormaker moves a running Apache Kafka to three nodes of Tidemark with MirrorMaker 2, which
// is a client like any other. It starts several JVMs, so only "make soak" includes it.
package mirrormaker
