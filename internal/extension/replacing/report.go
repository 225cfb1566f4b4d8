package replacing

import (
	"errors"
	"time"

	"github.com/tidemark-io/tidemark/internal/extension/balance"
	"github.com/tidemark-io/tidemark/internal/extension/jsonfield"
)

// ReportTag is the tagged field of an AssignReplicasToDirs request that has a Report in JSON.
const ReportTag = 10_110

const (
	// MaxReportAgeMs is how long the controller goes by a report.
	MaxReportAgeMs = 15_000

	// maxReportBytes has room for a million partitions.
	maxReportBytes = 32 << 20
	// maxSizeBytes keeps the planner's sums within an int64.
	maxSizeBytes = 1 << 56
)

// Interval returns the pause between two reports of a broker, for a value of the setting.
func Interval(afterMs int64) time.Duration {
	return time.Duration(min(max(afterMs/10, 200), MaxReportAgeMs/3)) * time.Millisecond
}

// Report is what the planner must know of one broker.
type Report struct {
	// Disks are the data directories that are online.
	Disks []Disk `json:"disks"`
	// Incomplete has, by topic, the partitions whose leader lacks records, as far as this broker knows.
	Incomplete map[string][]int32 `json:"incomplete,omitempty"`
	// LacksSources has the sources of the cluster's mirrors whose client files this broker cannot use.
	LacksSources []string `json:"lacks_sources,omitempty"`
}

// Disk is a data directory.
type Disk struct {
	balance.Disk
	// Sizes has the bytes of the logs that the broker leads or that a move adds to it, by topic and partition.
	Sizes map[string]map[int32]int64 `json:"sizes,omitempty"`
}

// Find returns the disk that has a log, and the size of that. The disk is nil if the report does not name the log.
func (r *Report) Find(topic string, partition int32) (disk *Disk, sizeBytes int64) {
	for i := range r.Disks {
		if size, found := r.Disks[i].Sizes[topic][partition]; found {
			return &r.Disks[i], size
		}
	}
	return nil, 0
}

// Encode returns the value of ReportTag.
func (r *Report) Encode() []byte { return jsonfield.Encode(r) }

// ParseReport reads the value of ReportTag.
func ParseReport(b []byte) (*Report, error) {
	r := &Report{}
	if err := jsonfield.Decode("it", b, maxReportBytes, r); err != nil {
		return nil, err
	}
	for _, d := range r.Disks {
		for _, sizes := range d.Sizes {
			for _, size := range sizes {
				if size < 0 || size > maxSizeBytes {
					return nil, errors.New("a log has an impossible size")
				}
			}
		}
	}
	return r, nil
}
