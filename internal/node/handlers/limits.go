package handlers

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
)

// maxUnknownPartitions limits how many more partitions or resources a request may name than the
// cluster has partitions. A client with old metadata may name some that are gone. But answering each
// one takes a kilobyte or more that no memory budget counts, so a million would take gigabytes.
const maxUnknownPartitions = 10_000

// maxKeys limits the settings of one resource, the parts of a quota's entity, and the features in
// a request. The controller compares each with all others, and does nothing else meanwhile. It
// also limits the filters of ListGroups, which a shard compares with each of its groups.
const maxKeys = 1000

// checkLimits returns an error for a request that would cost far more than its size suggests.
func checkLimits(req any, current func() *image.Image) error {
	plain, _ := req.(kmsg.Request) // all but Produce
	if n := named(req) + namedQueues(plain) + namedByStreams(plain); n > maxUnknownPartitions {
		if there := current().Topics.PartitionCount(); n > there+maxUnknownPartitions {
			return fmt.Errorf("names %d partitions or resources, where the cluster has %d partitions", n, there)
		}
	}
	if n := mostKeys(req); n > maxKeys {
		return fmt.Errorf("has a list of %d keys; %d are allowed", n, maxKeys)
	}
	if n := mostRepeats(req); n > maxRepeats {
		return fmt.Errorf("asks %d times about the same thing; %d are allowed", n, maxRepeats)
	}
	return nil
}

// named counts the partitions or resources of a request, for the APIs in which each is costly.
func named(req any) (n int) {
	switch req := req.(type) {
	case *produceCall:
		for _, t := range req.req.Topics {
			n += len(t.Partitions)
		}
	case *kmsg.FetchRequest:
		for _, t := range req.Topics {
			n += len(t.Partitions)
		}
	case *kmsg.OffsetCommitRequest:
		for _, t := range req.Topics {
			n += len(t.Partitions)
		}
	case *kmsg.TxnOffsetCommitRequest:
		for _, t := range req.Topics {
			n += max(1, len(t.Partitions)) // the handler copies empty topics too
		}
	case *kmsg.AddPartitionsToTxnRequest:
		return partitionsToAdd(req)
	case *kmsg.WriteTxnMarkersRequest:
		return partitionsToMark(req)
	case *kmsg.DescribeConfigsRequest:
		return len(req.Resources)
	case *kmsg.AlterConfigsRequest:
		return len(req.Resources)
	case *kmsg.IncrementalAlterConfigsRequest:
		return len(req.Resources)
	case *kmsg.CreateTopicsRequest:
		return len(req.Topics)
	case *kmsg.DeleteTopicsRequest:
		return len(req.Topics) + len(req.TopicNames)
	case *kmsg.CreateACLsRequest:
		return len(req.Creations)
	case *kmsg.DeleteACLsRequest:
		return len(req.Filters)
	case *kmsg.AlterReplicaLogDirsRequest:
		for _, d := range req.Dirs {
			for _, t := range d.Topics {
				n += len(t.Partitions)
			}
		}
	case *kmsg.CreatePartitionsRequest:
		return len(req.Topics)
	case *kmsg.AlterUserSCRAMCredentialsRequest:
		return len(req.Deletions) + len(req.Upsertions)
	case *kmsg.DescribeUserSCRAMCredentialsRequest:
		return len(req.Users)
	case *kmsg.AlterClientQuotasRequest:
		for _, e := range req.Entries {
			n += max(1, len(e.Entity))
		}
	}
	return n
}

// mostKeys returns the length of the longest list to which maxKeys applies.
func mostKeys(req any) (n int) {
	switch req := req.(type) {
	case *kmsg.CreateTopicsRequest:
		for _, t := range req.Topics {
			n = max(n, len(t.Configs))
		}
	case *kmsg.IncrementalAlterConfigsRequest:
		for _, r := range req.Resources {
			n = max(n, len(r.Configs))
		}
	case *kmsg.AlterClientQuotasRequest:
		for _, e := range req.Entries {
			n = max(n, len(e.Entity))
		}
	case *kmsg.DescribeDelegationTokenRequest:
		return len(req.Owners)
	case *kmsg.UpdateFeaturesRequest:
		return len(req.FeatureUpdates)
	case *kmsg.ListGroupsRequest:
		return max(len(req.StatesFilter), len(req.TypesFilter))
	}
	return n
}
