package consumer

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/assignor"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// State is the state of a member on its way to its target assignment (MemberState).
// reconcile explains the states.
type State int8

const (
	// Stable means that the member has its target assignment of its epoch.
	Stable State = 0
	// UnrevokedPartitions means that the member first has to give up partitions.
	UnrevokedPartitions State = 1
	// UnreleasedPartitions means that the member waits for partitions that others still own.
	UnreleasedPartitions State = 2
	// unknownState: a newer version has written a state that this one does not know.
	unknownState State = 127
)

// Special member epochs.
const (
	JoinEpoch        int32 = 0
	LeaveEpoch       int32 = -1
	LeaveStaticEpoch int32 = -2
)

// Owned holds a member's partitions of one topic, ascending, with the epochs in which the
// member got them.
type Owned struct {
	TopicID    types.UUID
	Partitions []int32
	Epochs     []int32
}

// Member is one member of a consumer group. It is immutable: a change creates a new
// Member.
type Member struct {
	ID                   string
	InstanceID, RackID   *string
	ClientID, ClientHost string
	Topics               []string // ascending
	Regex                *string
	RebalanceMs          int32
	Assignor             *string
	// Classic is set for a member that uses the classic protocol.
	Classic *recordschema.ConsumerGroupClassicMember

	Epoch, PrevEpoch int32
	State            State
	Assigned         []Owned // by topic id, ascending
	Revoking         []Owned // to be given up; owned by the member until it confirms that
}

// UsesClassic reports whether the member uses the classic protocol.
func (m *Member) UsesClassic() bool { return m.Classic != nil }

// protocol returns the first protocol of a classic member, which is the one that it uses.
// It is empty if the log has none.
func (m *Member) protocol() recordschema.ConsumerGroupClassicProtocol {
	if m.Classic == nil || len(m.Classic.SupportedProtocols) == 0 {
		return recordschema.ConsumerGroupClassicProtocol{}
	}
	return m.Classic.SupportedProtocols[0]
}

// reconciledTo reports whether the member has its whole target assignment of an epoch.
func (m *Member) reconciledTo(epoch int32) bool { return m.State == Stable && m.Epoch == epoch }

func (m *Member) regex() string {
	if m.Regex == nil {
		return ""
	}
	return *m.Regex
}

// sameMetadata reports whether two versions of a member have the same
// ConsumerGroupMemberMetadata record.
func (m *Member) sameMetadata(o *Member) bool {
	return equalPtr(m.InstanceID, o.InstanceID) && equalPtr(m.RackID, o.RackID) && m.ClientID == o.ClientID &&
		m.ClientHost == o.ClientHost && slices.Equal(m.Topics, o.Topics) && equalPtr(m.Regex, o.Regex) &&
		m.RebalanceMs == o.RebalanceMs && equalPtr(m.Assignor, o.Assignor) && sameClassic(m.Classic, o.Classic)
}

func sameClassic(a, b *recordschema.ConsumerGroupClassicMember) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.SessionTimeoutMs == b.SessionTimeoutMs && slices.EqualFunc(a.SupportedProtocols, b.SupportedProtocols,
		func(x, y recordschema.ConsumerGroupClassicProtocol) bool {
			return x.Name == y.Name && slices.Equal(x.Metadata, y.Metadata)
		})
}

func equalPtr(a, b *string) bool {
	if a == nil || b == nil {
		return a == b
	}
	return *a == *b
}

// samePlace reports whether two versions of a member have the same current assignment
// record.
func (m *Member) samePlace(o *Member) bool {
	return m.Epoch == o.Epoch && m.PrevEpoch == o.PrevEpoch && m.State == o.State &&
		equalOwned(m.Assigned, o.Assigned) && equalOwned(m.Revoking, o.Revoking)
}

func equalOwned(a, b []Owned) bool {
	return slices.EqualFunc(a, b, func(x, y Owned) bool {
		return x.TopicID == y.TopicID && slices.Equal(x.Partitions, y.Partitions) && slices.Equal(x.Epochs, y.Epochs)
	})
}

// find returns the partitions of one topic.
func find(owned []Owned, topic types.UUID) (Owned, bool) {
	i, ok := slices.BinarySearchFunc(owned, topic, func(o Owned, id types.UUID) int { return assignor.CompareIDs(o.TopicID, id) })
	if !ok {
		return Owned{}, false
	}
	return owned[i], true
}

// epochOf returns in which epoch the member got a partition.
func epochOf(owned []Owned, topic types.UUID, partition int32) (int32, bool) {
	o, ok := find(owned, topic)
	if !ok {
		return 0, false
	}
	i, ok := slices.BinarySearch(o.Partitions, partition)
	if !ok {
		return 0, false
	}
	return o.Epochs[i], true
}

// AssignmentEpoch returns in which epoch the member got a partition that it still owns
// (KIP-1251).
func (m *Member) AssignmentEpoch(topic types.UUID, partition int32) (int32, bool) {
	if e, ok := epochOf(m.Assigned, topic, partition); ok {
		return e, true
	}
	return epochOf(m.Revoking, topic, partition)
}

// each calls f for every partition.
func each(owned []Owned, f func(types.UUID, int32)) {
	for _, o := range owned {
		for _, p := range o.Partitions {
			f(o.TopicID, p)
		}
	}
}

// ownedOf converts the partitions of a record. Records without epochs get the member's.
func ownedOf(in []recordschema.ConsumerGroupTopicPartitions, memberEpoch int32) []Owned {
	var out []Owned
	for _, t := range in {
		o := Owned{TopicID: t.TopicID, Partitions: slices.Clone(t.Partitions), Epochs: slices.Clone(t.AssignmentEpochs)}
		if o.Epochs == nil {
			o.Epochs = make([]int32, len(o.Partitions))
			for i := range o.Epochs {
				o.Epochs[i] = memberEpoch
			}
		}
		sortOwned(&o)
		if len(o.Partitions) > 0 {
			out = append(out, o)
		}
	}
	slices.SortFunc(out, func(a, b Owned) int { return assignor.CompareIDs(a.TopicID, b.TopicID) })
	return out
}

// sortOwned sorts the partitions of o. Kafka writes them in any order.
func sortOwned(o *Owned) {
	if slices.IsSorted(o.Partitions) {
		return
	}
	type pair struct{ p, e int32 }
	pairs := make([]pair, len(o.Partitions))
	for i := range pairs {
		pairs[i] = pair{o.Partitions[i], o.Epochs[i]}
	}
	slices.SortFunc(pairs, func(a, b pair) int { return int(a.p) - int(b.p) })
	for i, p := range pairs {
		o.Partitions[i], o.Epochs[i] = p.p, p.e
	}
}

func recordOf(owned []Owned) []recordschema.ConsumerGroupTopicPartitions {
	out := make([]recordschema.ConsumerGroupTopicPartitions, len(owned))
	for i, o := range owned {
		out[i] = recordschema.ConsumerGroupTopicPartitions{TopicID: o.TopicID, Partitions: o.Partitions, AssignmentEpochs: o.Epochs}
	}
	return out
}

// assignmentOf converts the partitions of a record to an assignment.
func assignmentOf(in []recordschema.ConsumerGroupTopicPartitions) assignor.Assignment {
	var out assignor.Assignment
	for _, t := range in {
		if len(t.Partitions) == 0 {
			continue
		}
		ps := slices.Clone(t.Partitions)
		slices.Sort(ps)
		out = append(out, assignor.Partitions{TopicID: t.TopicID, Partitions: ps})
	}
	slices.SortFunc(out, func(a, b assignor.Partitions) int { return assignor.CompareIDs(a.TopicID, b.TopicID) })
	return out
}
