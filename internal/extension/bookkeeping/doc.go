// Package bookkeeping names the keys that the cluster and its tools keep for themselves among the settings of a topic.
//
// A tool for topics as code takes every setting whose source is the topic for an override, and removes those that it has
// not declared. So for these keys:
//   - DescribeConfigs and CreateTopics give their values as read-only defaults.
//   - AlterConfigs keeps those that it leaves out.
//   - IncrementalAlterConfigs passes over their deletion if it also changes other settings of the topic (Spared).
//
// The metadata log stores them like any setting, so every release reads them there.
package bookkeeping
