package moment

// Age returns how long before nowMs a timestamp lies. Both are Unix milliseconds. Every age that rests on
// the timestamp of a record comes from here.
//
// ok is false for a negative timestamp, which means that the record has none (Kafka's
// RecordBatch.NO_TIMESTAMP). The age is negative if the clock of the writer is ahead.
func Age(nowMs, timestampMs int64) (ms int64, ok bool) {
	if !Dated(timestampMs) {
		return 0, false
	}
	return nowMs - timestampMs, true
}

// Dated reports whether a timestamp tells a time.
func Dated(timestampMs int64) bool { return timestampMs >= 0 }
