package tiering

import "strings"

// PathSetting is the topic config that says how followers get their records.
const PathSetting = "replication.path"

// IsBucketPath reports whether a value of PathSetting replicates through the bucket.
func IsBucketPath(value string) bool { return strings.TrimSpace(value) == "bucket" }
