// Package sampler takes the samples for the series of a broker's history: the high watermarks of its own replicas, and
// the progress of the groups that it coordinates. For those it asks the leaders where the logs end and where the members
// fetch, with one ListOffsets for each leader.
//
// Nothing on the path of a record or a commit knows of it. A leader that does not answer leaves numbers unknown.
package sampler
