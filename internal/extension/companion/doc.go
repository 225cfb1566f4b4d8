// Package companion names the groups in which the reporters for Java and Python say what an application has done.
//
// A companion has no members. Its offset in a partition is the first record that the application has not finished, and
// the metadata is a beacon (docs/formats/beacon.md). It consumes nothing, so no tool judges, guards or moves it.
package companion
