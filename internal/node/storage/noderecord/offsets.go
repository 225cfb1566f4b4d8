package noderecord

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Kafka's checkpoints have the offsets of the record once more, for Apache Kafka and older releases. They have no
// checksum, so a start cannot tell a spoilt digit from an offset that such a program has written since. Each of our
// checkpoints therefore has one more row, the stamp, under a name that no topic can have. The other programs read it as a
// partition that is gone, and drop it when they write the file.

const stampPrefix = "@"

// Stamp returns the name of the row that a checkpoint gets if it is written for a generation of a directory's record.
// Its offset is 0.
func Stamp(directory types.UUID, generation int64) types.TopicPartition {
	return types.TopicPartition{Topic: stampPrefix + directory.String() + "." + strconv.FormatInt(generation, 10)}
}

// IsStamp reports whether the row of a checkpoint is a stamp.
func IsStamp(tp types.TopicPartition) bool { return strings.HasPrefix(tp.Topic, stampPrefix) }

// Checkpoint has the rows of an offset checkpoint. It is nil if the file is missing, empty or corrupt.
type Checkpoint map[types.TopicPartition]int64

// stamp returns the generation for which the file was written. That is 0 if the stamp is damaged, or names another
// directory.
func (c Checkpoint) stamp(directory types.UUID) (generation int64, stamped bool) {
	prefix := stampPrefix + directory.String() + "."
	for tp := range c {
		if !IsStamp(tp) {
			continue
		}
		stamped = true
		digits, own := strings.CutPrefix(tp.Topic, prefix)
		if n, err := strconv.ParseUint(digits, 10, 62); own && err == nil {
			generation = max(generation, int64(n))
		}
	}
	return generation, stamped
}

// Checkpoints are the files of one directory.
type Checkpoints struct {
	RecoveryPoints, LogStarts, Cleaned Checkpoint
}

// Writer says which program has made the last checkpoint of a directory.
type Writer int

const (
	// UnknownWriter means that the directory has no recovery points.
	UnknownWriter Writer = iota
	// RecordKeeper is a release that keeps the record.
	RecordKeeper
	// OtherProgram is Apache Kafka or an older release.
	OtherProgram
)

// Writer looks at the recovery points, because every program ends a checkpoint with them.
func (files Checkpoints) Writer() Writer {
	if files.RecoveryPoints == nil {
		return UnknownWriter
	}
	if _, stamped := files.RecoveryPoints.stamp(types.UUID{}); stamped {
		return RecordKeeper
	}
	return OtherProgram
}

// Known is what the record and the checkpoints of a directory say together.
type Known struct {
	// Contents has the highest generation that any of the files has. A partition that is only in an outdated file has a
	// row of zeros.
	Contents
	// PointsKnown is set if a recovery point of 0 means that nothing was fsynced, and not that the files are gone.
	PointsKnown bool
	// RecordOutdated is set if a checkpoint was written for a later generation. Then an older record was put back, or
	// the disk had no room for the newer one.
	RecordOutdated bool
	// StartsRecorded is set if the log starts are those of the record. Foreign is set if another program has run since,
	// whose checkpoint may leave out a log start that is the base offset of the first segment.
	StartsRecorded, Foreign bool
}

// RowOfLastRun returns the offset of the directory's stamp in c, if that names a generation of its last run. After a
// crash, the other directories know only an earlier generation of that run.
func (k Known) RowOfLastRun(directory types.UUID, c Checkpoint) (offset int64, found bool) {
	generation, _ := c.stamp(directory)
	offset, found = c[Stamp(directory, generation)]
	return offset, found && cmp.Or(k.RunFrom, k.Generation) <= generation && generation <= k.Generation
}

// source says where the offsets of one kind come from.
type source int

const (
	fromRecord source = iota
	fromCheckpoint
	fromHigher
)

// Reconcile decides for each kind of offset whether the record or the checkpoint counts. own is the copy in the
// directory, or one at generation 0 if there is none.
func Reconcile(own Record, files Checkpoints) Known {
	recorded := own.Contents
	pointsAt, _ := files.RecoveryPoints.stamp(own.Directory)
	startsAt, startsStamped := files.LogStarts.stamp(own.Directory)
	cleanedAt, cleanedStamped := files.Cleaned.stamp(own.Directory)
	// Another program may have truncated or deleted any log, so nothing is left of the record then.
	superseded := recorded.Generation == 0 || files.Writer() == OtherProgram
	newer := func(generation int64) source {
		if superseded || generation > recorded.Generation {
			return fromCheckpoint
		}
		return fromRecord
	}
	points, starts, cleaned := newer(pointsAt), newer(startsAt), newer(cleanedAt)
	if starts == fromRecord && !startsStamped {
		starts = fromHigher // an older release writes this file alone for DeleteRecords
	}
	if files.Cleaned != nil && !cleanedStamped {
		cleaned = fromCheckpoint // and Apache Kafka this one for compaction
	}

	known := Known{
		Contents:    Contents{Generation: max(recorded.Generation, pointsAt, startsAt, cleanedAt)},
		PointsKnown: !superseded || files.RecoveryPoints != nil || files.Cleaned != nil,
	}
	known.RecordOutdated = known.Generation > recorded.Generation
	known.StartsRecorded = !superseded && !known.RecordOutdated
	if known.StartsRecorded { // otherwise there may have been a later run
		known.RunFrom = recorded.RunFrom
	}
	known.Foreign = files.Writer() == OtherProgram
	if points == fromRecord {
		known.Journal = recorded.Journal
	}
	add := func(tp types.TopicPartition) {
		p := recorded.Partitions.Get(tp)
		p.RecoveryPoint = points.pick(p.RecoveryPoint, files.RecoveryPoints[tp])
		p.LogStart = starts.pick(p.LogStart, files.LogStarts[tp])
		p.Cleaned = cleaned.pick(p.Cleaned, files.Cleaned[tp])
		if points != fromRecord {
			p.TopicID = types.UUID{} // the topic may have been made anew since
		}
		known.Partitions.Set(tp, p)
	}
	for tp := range recorded.Partitions.All() {
		add(tp)
	}
	for _, file := range []Checkpoint{files.RecoveryPoints, files.LogStarts, files.Cleaned} {
		for tp := range file {
			if !IsStamp(tp) {
				add(tp)
			}
		}
	}
	return known
}

func (s source) pick(recorded, checkpointed int64) int64 {
	switch s {
	case fromRecord:
		return recorded
	case fromCheckpoint:
		return checkpointed
	default:
		return max(recorded, checkpointed)
	}
}

// JournalState is what a start after a crash can say about the journal of a directory.
type JournalState int

const (
	// JournalWhole means that no recorded file is missing.
	JournalWhole JournalState = iota
	// JournalLost means that one file is as it was recorded, and the other is gone or has no stamp.
	JournalLost
	// JournalUnknown means that a recorded file is gone, but so is the proof that no older release has run since. Its
	// start puts the records back, and removes both files.
	JournalUnknown
)

// CompareJournal compares the recorded stamps of the two journal files with those that a start finds. A file that is
// missing or has no stamp has 0. Another stamp is no sign of anything, because each checkpoint draws a new one before
// the record can have it.
func CompareJournal(recorded, found [2]uint64) JournalState {
	gone, kept := false, false
	for i, stamp := range recorded {
		gone = gone || stamp != 0 && found[i] == 0
		kept = kept || stamp != 0 && found[i] == stamp
	}
	switch {
	case !gone:
		return JournalWhole
	case kept:
		return JournalLost
	default:
		return JournalUnknown
	}
}
