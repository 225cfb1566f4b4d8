package image

import (
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/formats"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Delta collects the changes between a base image and the next one. Replay the records
// into it and then call Apply. ChangedTopics and similar methods work before and after
// Apply. Do not call Replay after Apply.
type Delta struct {
	base    *Image
	state   *State
	applied *Image

	topics      map[types.UUID]map[int32]struct{} // changed partitions by topic
	brokers     map[int32]struct{}
	configs     map[Resource]struct{}
	features    bool
	quotas      bool
	acls        bool
	scram       bool
	scramGone   []*recordschema.RemoveUserScramCredentialRecord
	tieringGone []string
	tokens      bool
	producerIDs bool
	snapshot    bool
	ownLevel    int16
}

// NewDelta starts a delta on base.
func NewDelta(base *Image) *Delta {
	return &Delta{
		base: base, state: NewState(base),
		topics:  map[types.UUID]map[int32]struct{}{},
		brokers: map[int32]struct{}{}, configs: map[Resource]struct{}{},
	}
}

// NewSnapshotDelta starts a delta for the records of a whole snapshot. Anything in base
// that the snapshot does not contain counts as deleted (MetadataDelta.finishSnapshot).
// Its cost grows with the size of the image.
func NewSnapshotDelta(base *Image) *Delta {
	d := NewDelta(base)
	d.state = NewState(Empty())
	d.snapshot = true
	return d
}

// Base returns the image that the delta started from.
func (d *Delta) Base() *Image { return d.base }

// Image returns the state after the records so far. Before Apply, it is valid only until
// the next Replay.
func (d *Delta) Image() *Image {
	if d.applied != nil {
		return d.applied
	}
	return d.state.Current()
}

// Replay applies the record at offset. If it fails, the error wraps ErrReplay and the
// delta is unchanged.
func (d *Delta) Replay(rec recordschema.MetadataRecord, offset int64) error {
	var removed *Topic
	if r, ok := rec.(*recordschema.RemoveTopicRecord); ok {
		removed, _ = d.state.cur.Topics.ByID(r.TopicID)
	}
	if r, ok := rec.(*recordschema.ClearElrRecord); ok {
		d.noteClearElr(r)
	}
	endedID := d.tieringIDEndedBy(rec)
	if err := d.state.Replay(rec); err != nil {
		return fmt.Errorf("metadata offset %d: %w", offset, err)
	}
	d.note(rec)
	if endedID != "" {
		d.tieringGone = append(d.tieringGone, endedID)
	}
	if removed != nil {
		d.configs[Resource{ResourceTopic, removed.Name}] = struct{}{}
	}
	return nil
}

// Apply returns the result as an immutable image with the given last offset and epoch.
func (d *Delta) Apply(offset int64, epoch int32) *Image {
	if d.snapshot {
		d.noteSnapshot()
	}
	d.applied = d.state.Image(offset, epoch)
	return d.applied
}

// Extend adds the delta that follows d, so that d leads from its own base to the image of next. Both must have been applied.
func (d *Delta) Extend(next *Delta) {
	d.applied = next.applied
	for id, partitions := range next.topics {
		maps.Copy(d.touchTopic(id), partitions)
	}
	maps.Copy(d.brokers, next.brokers)
	maps.Copy(d.configs, next.configs)
	d.features = d.features || next.features
	d.quotas = d.quotas || next.quotas
	d.acls = d.acls || next.acls
	d.scram = d.scram || next.scram
	d.tokens = d.tokens || next.tokens
	d.producerIDs = d.producerIDs || next.producerIDs
	d.scramGone = append(d.scramGone, next.scramGone...)
	d.tieringGone = append(d.tieringGone, next.tieringGone...)
	d.ownLevel = max(d.ownLevel, next.ownLevel)
}

func (d *Delta) touch(id types.UUID, partition int32) {
	parts := d.touchTopic(id)
	parts[partition] = struct{}{}
}

func (d *Delta) touchTopic(id types.UUID) map[int32]struct{} {
	parts := d.topics[id]
	if parts == nil {
		parts = map[int32]struct{}{}
		d.topics[id] = parts
	}
	return parts
}

func (d *Delta) note(rec recordschema.MetadataRecord) {
	switch r := rec.(type) {
	case *recordschema.TopicRecord:
		d.touchTopic(r.TopicID)
	case *recordschema.PartitionRecord:
		d.touch(r.TopicID, r.PartitionID)
	case *recordschema.PartitionChangeRecord:
		d.touch(r.TopicID, r.PartitionID)
	case *recordschema.RemoveTopicRecord:
		d.touchTopic(r.TopicID)
	case *recordschema.ConfigRecord:
		d.configs[Resource{ResourceType(r.ResourceType), r.ResourceName}] = struct{}{}
	case *recordschema.RegisterBrokerRecord:
		d.brokers[r.BrokerID] = struct{}{}
	case *recordschema.UnregisterBrokerRecord:
		d.brokers[r.BrokerID] = struct{}{}
	case *recordschema.FenceBrokerRecord:
		d.brokers[r.ID] = struct{}{}
	case *recordschema.UnfenceBrokerRecord:
		d.brokers[r.ID] = struct{}{}
	case *recordschema.BrokerRegistrationChangeRecord:
		d.brokers[r.BrokerID] = struct{}{}
	default:
		d.noteRest(rec)
	}
}

func (d *Delta) noteRest(rec recordschema.MetadataRecord) {
	switch r := rec.(type) {
	case *recordschema.FeatureLevelRecord:
		d.features = true
		if r.Name == formats.Feature {
			d.ownLevel = max(d.ownLevel, r.FeatureLevel)
		}
	case *recordschema.ClientQuotaRecord:
		d.quotas = true
	case *recordschema.AccessControlEntryRecord, *recordschema.RemoveAccessControlEntryRecord:
		d.acls = true
	case *recordschema.UserScramCredentialRecord:
		d.scram = true
	case *recordschema.RemoveUserScramCredentialRecord:
		d.scram = true
		d.scramGone = append(d.scramGone, r)
	case *recordschema.DelegationTokenRecord, *recordschema.RemoveDelegationTokenRecord:
		d.tokens = true
	case *recordschema.ProducerIdsRecord:
		d.producerIDs = true
	}
}

// noteClearElr must run before the replay. Afterwards it would no longer be visible which
// partitions had an ELR.
func (d *Delta) noteClearElr(r *recordschema.ClearElrRecord) {
	for t := range d.state.cur.Topics.Named(r.TopicName) {
		for i, p := range t.Partitions {
			if p.hasELR() {
				d.touch(t.ID, int32(i))
			}
		}
	}
}

// noteSnapshot marks everything in base as changed. That may report things that are equal
// in both images, but it never misses one that was deleted.
func (d *Delta) noteSnapshot() {
	for t := range d.base.Topics.All() {
		for i := range t.Partitions {
			d.touch(t.ID, int32(i))
		}
		d.touchTopic(t.ID)
	}
	for b := range d.base.Cluster.All() {
		d.brokers[b.ID] = struct{}{}
	}
	for r := range d.base.Configs.All() {
		d.configs[r] = struct{}{}
	}
	d.features, d.quotas, d.acls, d.scram, d.tokens, d.producerIDs = true, true, true, true, true, true
}

// ChangedBrokers yields, in order, the ids of brokers that were registered, changed or
// unregistered. Compare them in both images.
func (d *Delta) ChangedBrokers() iter.Seq[int32] { return sortedInts(d.brokers) }

// ChangedConfigs yields the resources whose configs may have changed, ordered by type and
// name. They include deleted topics.
func (d *Delta) ChangedConfigs() iter.Seq[Resource] {
	list := make([]Resource, 0, len(d.configs))
	for r := range d.configs {
		list = append(list, r)
	}
	slices.SortFunc(list, func(a, b Resource) int {
		if a.less(b) {
			return -1
		}
		return 1
	})
	return slices.Values(list)
}

// FeaturesChanged reports whether a feature level was written.
func (d *Delta) FeaturesChanged() bool { return d.features }

// HighestOwnLevel returns the highest tidemark.version that was written, even if it was lowered again.
func (d *Delta) HighestOwnLevel() int16 { return d.ownLevel }

// ClientQuotasChanged reports whether a quota was written.
func (d *Delta) ClientQuotasChanged() bool { return d.quotas }

// ACLsChanged reports whether an ACL was written.
func (d *Delta) ACLsChanged() bool { return d.acls }

// RemovedScram returns the removals of SCRAM credentials, also of those that were added again. A snapshot has none.
func (d *Delta) RemovedScram() []*recordschema.RemoveUserScramCredentialRecord { return d.scramGone }

// ScramChanged reports whether a SCRAM credential was written.
func (d *Delta) ScramChanged() bool { return d.scram }

// TokensChanged reports whether a delegation token was written.
func (d *Delta) TokensChanged() bool { return d.tokens }

// ProducerIDsChanged reports whether a block of producer ids was allocated.
func (d *Delta) ProducerIDsChanged() bool { return d.producerIDs }

func sortedInts(m map[int32]struct{}) iter.Seq[int32] {
	ids := make([]int32, 0, len(m))
	for id := range m {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return slices.Values(ids)
}
