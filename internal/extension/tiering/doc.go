// Package tiering has what brokers and tools must agree on about tiered storage: the settings that Tidemark adds to a
// topic, and the Report in which a leader tells where the records of a partition are (docs/formats/tiered.md).
//
// A topic is tiered while it has the setting IDSetting. The id names its folder in the bucket, and is never used again.
package tiering
