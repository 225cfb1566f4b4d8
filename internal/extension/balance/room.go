package balance

const (
	// DefaultFillPercent is how full a move may make a disk, unless somebody chooses otherwise.
	DefaultFillPercent = 85
	// overfillPercent is how far a disk may go beyond the limit of the plan before its copies are
	// cancelled. The plan counts neither what producers write meanwhile, nor which directory a broker picks.
	overfillPercent = 5
)

// Disk is a data directory that is online.
type Disk struct {
	// TotalBytes and UsableBytes describe its volume. They are -1 if the broker does not tell.
	TotalBytes  int64 `json:"total_bytes"`
	UsableBytes int64 `json:"usable_bytes"`
	Cordoned    bool  `json:"cordoned,omitempty"`
}

func (d Disk) measured() bool { return d.TotalBytes > 0 && d.UsableBytes >= 0 }

// roomBytes returns how much the disk takes until it is so full. It is negative if it is fuller.
func (d Disk) roomBytes(percent int64) int64 { return d.UsableBytes - d.TotalBytes/100*(100-percent) }

// Overfull reports whether the copies to a disk must be cancelled, in a plan with this limit.
func (d Disk) Overfull(fillPercent int64) bool {
	return d.measured() && d.roomBytes(min(fillPercent+overfillPercent, 100)) <= 0
}

// BrokerWith returns a broker that answers, and whose disks may get so full. Without a disk it counts as down.
func BrokerWith(id int32, rack string, online []Disk, fillPercent int64) Broker {
	b := Broker{ID: id, Rack: rack, Down: len(online) == 0, Cordoned: len(online) > 0}
	for _, d := range online {
		b.Cordoned = b.Cordoned && d.Cordoned
		if !d.measured() {
			continue
		}
		b.CapacityBytes += d.TotalBytes
		if !d.Cordoned {
			b.RoomBytes += d.roomBytes(fillPercent)
		}
	}
	return b
}
