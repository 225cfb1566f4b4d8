package lastcopy

// Write is a record that a producer has been given.
type Write struct {
	// ID is in the first header of the record, in four bytes.
	ID  uint32
	Key string
	// Offset is -1 while nobody knows whether the log has the record, and where.
	Offset int64
	// IsKept is set if the cluster has promised to keep it. Those of open and aborted transactions are not.
	IsKept      bool
	IsTombstone bool
	// MayRepeat is set if the log may have it at a higher offset too.
	MayRepeat bool
}

// Partition is what the model knows of one partition.
type Partition struct {
	Writes []Write
	// Records below Start may be deleted. Those from End on are not committed, or a fault has taken them.
	Start, End  int64
	IsCompacted bool
}

// owed returns the records of which a copy must stay.
func (p Partition) owed() map[Record]bool {
	newest := map[string]int64{}
	mayBeReplaced := map[string]bool{}
	for _, w := range p.Writes {
		newest[w.Key] = max(newest[w.Key], w.Offset)
		if w.Offset < 0 || w.MayRepeat {
			mayBeReplaced[w.Key] = true
		}
	}
	owed := map[Record]bool{}
	for _, w := range p.Writes {
		isCommitted := w.IsKept && p.Start <= w.Offset && w.Offset < p.End
		mayBeCleaned := p.IsCompacted && (w.IsTombstone || w.Offset < newest[w.Key] || mayBeReplaced[w.Key])
		if isCommitted && !mayBeCleaned {
			owed[Record{Offset: w.Offset, ID: w.ID}] = true
		}
	}
	return owed
}
