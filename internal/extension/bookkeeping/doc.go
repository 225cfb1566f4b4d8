// Package bookkeeping names the keys in which the cluster and its tools store their own state, among the settings of a
// topic or the cluster-wide settings.
//
// A declarative tool treats every dynamic setting as an override, and removes those that it has not declared. So for
// these keys:
//   - DescribeConfigs and CreateTopics return their values as read-only defaults. The list of cluster-wide overrides
//     omits them.
//   - AlterConfigs keeps those that it leaves out.
//   - IncrementalAlterConfigs ignores the deletion of a topic's key if it also changes other settings of that topic
//     (Spared).
//
// The metadata log stores them like any setting, so every release reads them there.
package bookkeeping
