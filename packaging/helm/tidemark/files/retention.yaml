# The configs that decide when a broker deletes data, with their defaults. templates/_retention.tpl reads this.
#
# keys:    the names of one config. The first that is set counts.
# factors: what converts each to the unit of the first.
# default: in that unit. A negative number means no limit. Text is a list, each of whose items may delete data.
- {keys: [log.retention.ms, log.retention.minutes, log.retention.hours], factors: [1, 60000, 3600000], default: "604800000"}
- {keys: [log.retention.bytes], default: "-1"}
- {keys: [log.cleanup.policy], default: delete}
- {keys: [log.cleaner.enable], default: "true"}
- {keys: [log.cleaner.delete.retention.ms], default: "86400000"}
- {keys: [log.cleaner.min.compaction.lag.ms], default: "0"}
- {keys: [offsets.retention.minutes], default: "10080"}
- {keys: [producer.id.expiration.ms], default: "86400000"}
- {keys: [transactional.id.expiration.ms], default: "604800000"}
- {keys: [remote.log.retention.grace.ms], default: "86400000"}
- {keys: [backup.keep.ms], default: "86400000"}
- {keys: [restore.hold], default: "false"}
