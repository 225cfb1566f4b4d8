package wire

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// AppendShareFetchResponse appends the header and body of r, the response to h, to p. The records are not
// those of r: records has one payload for each partition, in order. It moves them to p without copying.
func AppendShareFetchResponse(p *Payload, h RequestHeader, r *kmsg.ShareFetchResponse, records []*Payload) {
	p.grow(func(dst []byte) []byte {
		dst = kbin.AppendInt16(kbin.AppendInt32(AppendResponseHeader(dst, h), r.ThrottleMillis), r.ErrorCode)
		dst = kbin.AppendInt32(kbin.AppendCompactNullableString(dst, r.ErrorMessage), r.AcquisitionLockTimeoutMillis)
		return kbin.AppendCompactArrayLen(dst, len(r.Topics))
	})
	for _, t := range r.Topics {
		p.grow(func(dst []byte) []byte {
			return kbin.AppendCompactArrayLen(kbin.AppendUuid(dst, t.TopicID), len(t.Partitions))
		})
		for i := range t.Partitions {
			appendSharePartition(p, &t.Partitions[i], records[0])
			records = records[1:]
		}
		p.grow(noTags)
	}
	p.grow(func(dst []byte) []byte {
		dst = kbin.AppendCompactArrayLen(dst, len(r.NodeEndpoints))
		for _, n := range r.NodeEndpoints {
			dst = kbin.AppendInt32(kbin.AppendCompactString(kbin.AppendInt32(dst, n.NodeID), n.Host), n.Port)
			dst = noTags(kbin.AppendCompactNullableString(dst, n.Rack))
		}
		return noTags(dst)
	})
}

func appendSharePartition(p *Payload, part *kmsg.ShareFetchResponseTopicPartition, records *Payload) {
	p.grow(func(dst []byte) []byte {
		dst = kbin.AppendCompactNullableString(kbin.AppendInt16(kbin.AppendInt32(dst, part.Partition), part.ErrorCode), part.ErrorMessage)
		dst = kbin.AppendCompactNullableString(kbin.AppendInt16(dst, part.AcknowledgeErrorCode), part.AcknowledgeErrorMessage)
		dst = noTags(kbin.AppendInt32(kbin.AppendInt32(dst, part.CurrentLeader.LeaderID), part.CurrentLeader.LeaderEpoch))
		return kbin.AppendCompactArrayLen(dst, records.SizeBytes()) // bytes have the same length field as an array
	})
	p.AppendPayload(records)
	p.grow(func(dst []byte) []byte {
		dst = kbin.AppendCompactArrayLen(dst, len(part.AcquiredRecords))
		for _, a := range part.AcquiredRecords {
			dst = noTags(kbin.AppendInt16(kbin.AppendInt64(kbin.AppendInt64(dst, a.FirstOffset), a.LastOffset), a.DeliveryCount))
		}
		return noTags(dst)
	})
}

func noTags(dst []byte) []byte { return append(dst, 0) }
