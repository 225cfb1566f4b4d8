package controller

import (
	"encoding/json"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/storage/noderecord"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

const (
	// damageTag is a tagged field of a BrokerRegistration request. It holds a Damage, in JSON.
	damageTag = 10_002
	// maxDamageBytes has room for 1,000 topics with the longest names. A larger field is ignored.
	maxDamageBytes = 512 << 10
)

// RecordedEpochTag is a tagged field of a BrokerRegistration request. It is the broker epoch in the node's record.
// PreviousBrokerEpoch is only known at the first start after a clean stop; this one outlasts crashes and failed starts.
const RecordedEpochTag apis.Number = 10_003

// Damage is what a registering broker says if some of its logs miss fsynced records, and all others are intact.
// The rest of such a request says that the broker has crashed and is intact nowhere, for controllers that do not
// know the field.
type Damage struct {
	// PreviousBrokerEpoch replaces that of the request.
	PreviousBrokerEpoch int64 `json:"previous_broker_epoch"`
	// Partitions are the damaged ones, by the name of their topic. A log that is gone has no topic id to show.
	Partitions map[string][]int32 `json:"partitions"`
	// Directories are the ids of the data directories in which every replica counts as damaged. Partitions is empty
	// then, and Elsewhere takes its place. So a controller that knows only Partitions finds no Damage that it can use.
	Directories []string           `json:"directories,omitempty"`
	Elsewhere   map[string][]int32 `json:"elsewhere,omitempty"`
}

// NewDamage returns the Damage of a broker with these damaged partitions and directories.
func NewDamage(previousBrokerEpoch int64, partitions []types.TopicPartition, directories ...types.UUID) Damage {
	d := Damage{PreviousBrokerEpoch: previousBrokerEpoch, Partitions: map[string][]int32{}}
	for _, tp := range partitions {
		d.Partitions[tp.Topic] = append(d.Partitions[tp.Topic], tp.Partition)
	}
	for _, numbers := range d.Partitions {
		slices.Sort(numbers)
	}
	for _, id := range directories {
		d.Directories = append(d.Directories, id.String())
	}
	if len(directories) > 0 {
		d.Partitions, d.Elsewhere = nil, d.Partitions
	}
	return d
}

func (d Damage) isEmpty() bool { return len(d.Partitions) == 0 && len(d.Directories) == 0 }

// Set adds d to the tags of a request, unless it names nothing.
func (d Damage) Set(tags *kmsg.Tags) {
	if !d.isEmpty() {
		b, _ := json.Marshal(d) // its fields always encode
		tags.Set(damageTag, b)
	}
}

// damageIn returns false if the tags have no Damage that can be used.
func damageIn(tags *kmsg.Tags) (Damage, bool) {
	d := Damage{PreviousBrokerEpoch: -1}
	content, found := apis.FindTag(tags, damageTag)
	ok := found && len(content) <= maxDamageBytes && json.Unmarshal(content, &d) == nil && !d.isEmpty()
	return d, ok
}

// lastStop is what a registration says about the records that the broker's last incarnation had.
type lastStop struct {
	// damage has the replicas that miss records. The other fields are about the others.
	damage Damage
	clean  bool
	// oldCopy is set if the broker names a clean stop from before its last incarnation.
	oldCopy bool
	// intactDirs are the directories that still have all that was fsynced. A disk that was replaced has a new id,
	// which no partition names.
	intactDirs [][16]byte
}

// lastStopOf reads a registration. last is the broker's earlier one, or nil.
func lastStopOf(req *kmsg.BrokerRegistrationRequest, last *image.Broker) (stop lastStop) {
	previous, intact := req.PreviousBrokerEpoch, apis.FlagLogsIntact.In(&req.UnknownTags)
	if damage, ok := damageIn(&req.UnknownTags); ok {
		stop.damage = damage
		previous = damage.PreviousBrokerEpoch
		intact = true
	}
	// After a clean shutdown, a broker knows the epoch of its last incarnation. One that does not may have lost data
	// that it had not flushed.
	stop.clean = req.Version >= 3 && last != nil && last.Epoch == previous
	// A start removes the marker of a clean stop, so one from before the last incarnation is in a copy of the disk.
	// That incarnation counts even if it was never unfenced: a leader with late metadata still has the broker in its
	// ISR, and commits records on the strength of its fetches.
	stop.oldCopy = last != nil && previous >= 0 && previous < last.Epoch
	stop.oldCopy = stop.oldCopy || last != nil && recordIsOlder(req, last)
	if intact && !stop.oldCopy && !missedRestore(req, last) {
		stop.intactDirs = req.LogDirs
	}
	return stop
}

// missedRestore reports whether a restore has registered a broker whose disks it has not filled. Such a registration has
// no directories, so only the broker's record tells restored disks from empty ones.
func missedRestore(req *kmsg.BrokerRegistrationRequest, last *image.Broker) bool {
	return last != nil && len(last.LogDirs) == 0 && RecordedEpochTag.Or(&req.UnknownTags, last.Epoch) < last.Epoch
}

// recordIsOlder reports whether the broker's record shows that its disks have missed its last registration.
func recordIsOlder(req *kmsg.BrokerRegistrationRequest, last *image.Broker) bool {
	return noderecord.IsOldCopy(
		noderecord.Registration{Incarnation: req.IncarnationID, BrokerEpoch: RecordedEpochTag.Or(&req.UnknownTags, noderecord.NoBrokerEpoch)},
		noderecord.Registration{Incarnation: last.IncarnationID, BrokerEpoch: last.Epoch},
	)
}

// replicasIn returns those partitions of a Damage of which a broker has a replica.
func (c *Core) replicasIn(d Damage, broker int32) keySet {
	set := newKeySet()
	c.addNamedReplicas(set, d.Partitions, broker)
	c.addNamedReplicas(set, d.Elsewhere, broker)
	if len(d.Directories) == 0 {
		return set
	}
	for topic := range c.now().Topics.All() {
		for n, part := range topic.Partitions {
			dir, _ := part.Directory(broker)
			mayBeThere := dir.Reserved() || slices.Contains(d.Directories, dir.String()) // a reserved id names no directory
			if part.HasReplica(broker) && mayBeThere {
				set.Set(types.PartitionKey{TopicID: topic.ID, Partition: int32(n)})
			}
		}
	}
	return set
}

func (c *Core) addNamedReplicas(set keySet, partitions map[string][]int32, broker int32) {
	for name, numbers := range partitions {
		topic, ok := c.now().Topics.ByName(name)
		if !ok {
			continue
		}
		for _, n := range numbers {
			if n >= 0 && int(n) < len(topic.Partitions) && topic.Partitions[n].HasReplica(broker) {
				set.Set(types.PartitionKey{TopicID: topic.ID, Partition: n})
			}
		}
	}
}
