// Package mirror is "tidemark mirror": it sets up copies of the topics of another cluster, tells how they go, and
// proves that they are right. Package ops/mirror does the work.
//
// Each command names the source. That name is a context, whose login the command uses there. The shared flags choose
// the cluster that has the mirrors.
package mirror
