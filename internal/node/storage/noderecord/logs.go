package noderecord

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Listing is what a start knows of one data directory before it opens a log.
type Listing struct {
	Recorded Partitions
	// Journaled has the partitions with entries in the journal.
	Journaled map[types.TopicPartition]bool
	// InService has the partition directories, with the topic id in each, or zero.
	InService map[types.TopicPartition]types.UUID
	// Retired has the partitions with another directory that explains why their log is not here: it was deleted, set
	// aside, or is being moved.
	Retired map[types.TopicPartition]bool
}

// Verdict says how a log contradicts the record.
type Verdict int

const (
	// Moved means that somebody has moved the partition's directory to the data directory Finding.To.
	Moved Verdict = iota
	// Missing means that a log that had records is in no data directory.
	Missing
	// Replaced means that such a log is gone, and that another data directory has a shorter one or that of another topic.
	Replaced
	// OtherTopic means that the partition's directory is there, with another topic id than the recorded log.
	OtherTopic
	// MaybeMoved means that the data directory Finding.To has the log without a row, and that a retired directory is
	// here. The row may be that of the log, which somebody has moved, or that of the retired one.
	MaybeMoved
)

// Finding is a log that is not as the data directory with the index Dir has recorded it.
type Finding struct {
	Verdict   Verdict
	Partition types.TopicPartition
	Dir, To   int
}

// CompareLogs compares the recorded logs of all data directories with the partition directories that are there.
func CompareLogs(dirs []Listing) (findings []Finding) {
	for i, d := range dirs {
		for tp, recorded := range d.expected().All() {
			found := Finding{Partition: tp, Dir: i}
			var contradicts bool
			if id, here := d.InService[tp]; here {
				found.Verdict, contradicts = OtherTopic, recorded.provesRecords() && !recorded.mayBe(id)
			} else {
				found.To = slices.IndexFunc(dirs, func(other Listing) bool { return other.serves(tp) })
				found.Verdict, contradicts = d.judgeAbsent(tp, recorded, dirs, found.To)
			}
			if contradicts {
				findings = append(findings, found)
			}
		}
	}
	return findings
}

// judgeAbsent is for a row whose log is not in this data directory. dirs[to] has a log of its partition, unless to is -1.
func (d Listing) judgeAbsent(tp types.TopicPartition, recorded Partition, dirs []Listing, to int) (_ Verdict, contradicts bool) {
	retired := d.Retired[tp] // the node itself may have taken the log out of service
	if to < 0 {
		hadRecords := recorded.provesRecords() || d.Journaled[tp]
		return Missing, hadRecords && !retired
	}
	other := dirs[to]
	if retired {
		return MaybeMoved, other.hasUnrecorded(tp, recorded.TopicID)
	}
	if cameWithoutRow := other.lacksRecordOf(tp) && recorded.mayBe(other.InService[tp]); cameWithoutRow {
		return Moved, true
	}
	leftBehindByMove := other.Recorded.Get(tp).RecoveryPoint >= recorded.RecoveryPoint
	return Replaced, recorded.provesRecords() && !leftBehindByMove
}

// provesRecords is false for a row at offset 0. Its partition may be so new that a power cut has taken the directory.
func (p Partition) provesRecords() bool { return p.RecoveryPoint > 0 }

func (d Listing) serves(tp types.TopicPartition) bool {
	_, ok := d.InService[tp]
	return ok
}

// expected returns the recorded rows, and a row of zeros for each partition that only the journal has.
func (d Listing) expected() Partitions {
	all := d.Recorded.Clone()
	for tp := range d.Journaled {
		all.Set(tp, all.Get(tp))
	}
	return all
}

// lacksRecordOf reports whether nothing here was written for the log that is in service. A row beside a retired
// directory may be that of the retired one.
func (d Listing) lacksRecordOf(tp types.TopicPartition) bool {
	own := d.Recorded.Get(tp)
	return !d.Journaled[tp] && (own.RecoveryPoint == 0 && own.LogStart == 0 || d.Retired[tp])
}

// hasUnrecorded reports whether a log of this topic is in service, of which neither the record nor the journal knows.
func (d Listing) hasUnrecorded(tp types.TopicPartition, topicID types.UUID) bool {
	own := d.Recorded.Get(tp)
	return !topicID.IsZero() && d.InService[tp] == topicID && !d.Journaled[tp] && own.RecoveryPoint == 0 && own.LogStart == 0
}
