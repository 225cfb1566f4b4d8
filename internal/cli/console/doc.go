// Package console implements "tidemark console", which serves web pages about a cluster.
package console
