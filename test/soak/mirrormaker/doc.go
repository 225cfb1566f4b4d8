// Package mirrormaker moves a running Apache Kafka to three nodes of Tidemark with MirrorMaker 2, as
// docs/moving.md describes. It starts several JVMs, so only "make soak" includes it.
package mirrormaker
