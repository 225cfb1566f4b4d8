package coordinator

// Growth is what a request would add to the memory of its shard. The zero value is nothing.
type Growth struct {
	SizeBytes int64
	// IsNew is set if the request creates its group or its transactional id.
	IsNew bool
	// What names the addition for people, such as "a new group".
	What string
}

// The measured memory of what all kinds of group have, without its texts.
const (
	GroupBytes      = 512
	MembershipBytes = 3584 // what a group needs more if its coordinator assigns the partitions
	MemberBytes     = 1536
	// AssignedBytes is for each partition or task that a member has.
	AssignedBytes = 96
)

// NamesBytes returns the memory of a list of names, such as a subscription.
func NamesBytes(names []string) (sum int) {
	const perName = 16
	for _, name := range names {
		sum += perName + len(name)
	}
	return sum
}
