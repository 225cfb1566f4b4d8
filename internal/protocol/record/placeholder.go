package record

// A placeholder is a batch without records that stands for deleted offsets. A log on a full disk keeps one in place of
// its records, so that it still knows where it ends. To Apache Kafka it is an empty batch like those that compaction
// leaves. Those have no base timestamp, which tells the two apart.

const placeholderBaseTimestamp = 0

// NewPlaceholder returns the placeholder for the offsets from base to end, exclusive. There must be between 1 and 2^31.
func NewPlaceholder(base, end int64, leaderEpoch int32) Batch {
	header := Builder{
		opts:       BuilderOptions{BaseOffset: base, LeaderEpoch: leaderEpoch},
		lastOffset: end - 1, baseTimestamp: placeholderBaseTimestamp, maxTimestamp: NoTimestamp,
	}
	b := make(Batch, HeaderSize)
	header.putHeader(b)
	return b
}

// IsPlaceholder reports whether b is a result of NewPlaceholder. b may be any bytes.
func (b Batch) IsPlaceholder() bool {
	return len(b) == HeaderSize && string(b) == string(NewPlaceholder(b.BaseOffset(), b.NextOffset(), b.PartitionLeaderEpoch()))
}
