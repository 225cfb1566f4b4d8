package log

// Compaction leaves batches without records behind, which consumers must not get. To find them, a fetch has to read
// the header of every batch that it sends. This file tells where that is needed, so that a log that was never
// compacted pays nothing, and neither does a consumer of what was appended since the last cleaning.

// MayHaveEmptyBatches reports whether a read from offset may have returned a batch without records. Call it after
// the read. Nothing is known of the batches in the bucket.
func (l *Log) MayHaveEmptyBatches(offset int64) bool {
	if offset < l.emptyEnd.Load() || offset < l.LocalStartOffset() {
		return true
	}
	return offset < l.loadedEnd && (l.cleaned.Load() > 0 || l.cfg.Load().CleanupCompact)
}

// noteEmptyBatches is called before batches are appended. Empty ones are copies from a log that was compacted. The
// caller holds l.mu.
func (l *Log) noteEmptyBatches(set []byte) {
	for b := range batchesOf(set) {
		if b.Count() == 0 {
			l.noteEmptyBelow(b.NextOffset())
			l.markCompacted()
		}
	}
}

// noteEmptyBelow is called before readers can see empty batches below end. The caller holds l.mu.
func (l *Log) noteEmptyBelow(end int64) { l.emptyEnd.Store(max(end, l.emptyEnd.Load())) }

// markCompacted lets the cleaner's checkpoint tell the next start that the log has compacted batches, even if the topic
// is not compacted any more and no cleaner has run here. Every log is clean up to offset 1, because its first record
// replaces nothing.
func (l *Log) markCompacted() { l.cleaned.CompareAndSwap(0, 1) }
