package compare

// Kind is a way in which a copy differs from its source.
type Kind string

// The kinds of differences.
const (
	// Missing records are only at the source, and Extra ones only in the copy.
	Missing Kind = "MISSING"
	Extra   Kind = "EXTRA"
	// Changed offsets have another record on each side.
	Changed Kind = "CHANGED"
	// Visibility means that read_committed gets the records on one side only.
	Visibility Kind = "ABORTED ON ONE SIDE"
	// Damaged is a batch of the copy that cannot be read. Nothing after it is compared.
	Damaged Kind = "DAMAGED"
	// KeyMissing is the source's last record of a key, in a compacted topic whose copy has another last value or none.
	KeyMissing Kind = "LAST VALUE MISSING"
	// KeyNotDeleted is the copy's last record of a key for which the source has no value, or an older one.
	KeyNotDeleted Kind = "NOT DELETED"
	// Open is the first offset of a transaction that has ended at the source, and has no marker in the copy.
	Open Kind = "MARKER MISSING"
)

// Difference is a run of offsets that differ in the same way. No equal record lies between them.
type Difference struct {
	Kind  Kind  `json:"kind"`
	First int64 `json:"first_offset"`
	Last  int64 `json:"last_offset"`
	// Records counts those in the run, without markers and aborted records.
	Records int64 `json:"records"`
}

// MaxListed bounds the differences that the result for one partition lists.
const MaxListed = 1000

// Result is what the comparison of a partition has found.
type Result struct {
	// First is the offset at which it began.
	First int64 `json:"first_offset"`
	// Removed is the offset below which retention has taken records while they were compared, or 0.
	Removed int64 `json:"-"`
	// Same counts the records that are equal on both sides.
	Same int64 `json:"same_records"`
	// Keys counts the keys whose last values were compared. That is needed only where compaction was at work.
	Keys        int64        `json:"keys"`
	Differences []Difference `json:"differences"`
	// Unlisted counts the runs beyond MaxListed.
	Unlisted int64 `json:"unlisted_differences,omitempty"`

	running Kind // of the run that the next difference may continue
}

func (r *Result) same(records int64) {
	r.Same += records
	r.running = ""
}

func (r *Result) differs(kind Kind, first, last, records int64) {
	switch {
	case r.running == kind && r.Unlisted > 0:
	case r.running == kind:
		d := &r.Differences[len(r.Differences)-1]
		d.Last = last
		d.Records += records
	case len(r.Differences) >= MaxListed:
		r.Unlisted++
	default:
		r.Differences = append(r.Differences, Difference{Kind: kind, First: first, Last: last, Records: records})
	}
	r.running = kind
}

// Add adds a difference at one offset.
func (r *Result) Add(kind Kind, offset, records int64) {
	r.running = ""
	r.differs(kind, offset, offset, records)
}
