// Package disk is "tidemark disk". It lists the data directories of brokers, and moves replicas between
// the directories of one broker (KIP-113). The broker does the moving, so the command may end at any time.
package disk
