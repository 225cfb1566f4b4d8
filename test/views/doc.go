// Package views checks that "tidemark lines", "tidemark why", the console and the exporter give
// the same verdict on a cluster, and never a pass for one of which a part is hidden.
package views
