package apis

import "github.com/twmb/franz-go/pkg/kmsg"

// Flag is a tagged field of our own that has no content: it is there or not. Its number
// is far above those of Apache Kafka, which skips it.
type Flag uint32

const (
	// FlagFsynced is set on a partition of an AlterPartition request. The leader says that
	// every replica of the new ISR has fsynced all records below the high watermark, and
	// that it will keep it so.
	FlagFsynced Flag = 10_000
	// FlagLogsIntact is set on a BrokerRegistration request. The broker says that its
	// recovery found nothing missing that it had fsynced.
	FlagLogsIntact Flag = 10_001
)

// Set adds the flag to tags.
func (f Flag) Set(tags *kmsg.Tags) { tags.Set(uint32(f), nil) }

// In reports whether tags have the flag.
func (f Flag) In(tags *kmsg.Tags) bool {
	found := false
	tags.Each(func(key uint32, _ []byte) { found = found || key == uint32(f) })
	return found
}
