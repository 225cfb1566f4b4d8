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
//
// A row at offset 0 proves nothing. Its partition may be so new that a power cut has taken the directory.
func CompareLogs(dirs []Listing) (findings []Finding) {
	for i, d := range dirs {
		for tp, recorded := range d.expected().All() {
			found := Finding{Partition: tp, Dir: i}
			id, here := d.InService[tp]
			if !here {
				found.To = slices.IndexFunc(dirs, func(other Listing) bool {
					_, there := other.InService[tp]
					return there
				})
			}
			switch {
			case !here && d.Retired[tp] && found.To >= 0 && dirs[found.To].hasUnrecorded(tp, recorded.TopicID):
				found.Verdict = MaybeMoved
			case here && (recorded.RecoveryPoint == 0 || recorded.mayBe(id)), !here && d.Retired[tp]:
				continue
			case here:
				found.Verdict = OtherTopic
			case found.To >= 0 && dirs[found.To].lacksRecordOf(tp) && recorded.mayBe(dirs[found.To].InService[tp]):
				found.Verdict = Moved
			case found.To < 0 && (recorded.RecoveryPoint > 0 || d.Journaled[tp]):
				found.Verdict = Missing
			case recorded.RecoveryPoint == 0:
				continue
			case dirs[found.To].Recorded.Get(tp).RecoveryPoint >= recorded.RecoveryPoint:
				continue // the row was left behind by a move
			default:
				found.Verdict = Replaced
			}
			findings = append(findings, found)
		}
	}
	return findings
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
