package txnservice

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/runtime"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/txn"
	"github.com/tidemark-io/tidemark/internal/node/replica"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// dispatch sends markers once and gives the answers to their shard. It need not handle errors,
// because the shard repeats every marker that stays unanswered.
func (s *Service) dispatch(shard types.TopicPartition, d txn.Dispatch) {
	m := kmsg.WriteTxnMarkersRequestMarker{
		ProducerID: d.Marker.Producer.ID, ProducerEpoch: d.Marker.Producer.Epoch, Committed: d.Marker.Commit,
		CoordinatorEpoch: d.Marker.CoordinatorEpoch, TransactionVersion: int8(d.Marker.Version),
	}
	apis.MarkerSerial.Set(&m.UnknownTags, d.Marker.Serial)
	// A request may have only so many tagged fields, so partitions share them where they can.
	type entryKey struct {
		topic       string
		leaderEpoch int32
	}
	entries := map[entryKey]int{}
	for _, t := range d.Targets {
		key := entryKey{t.Topic, t.LeaderEpoch}
		if _, ok := entries[key]; !ok {
			entry := kmsg.WriteTxnMarkersRequestMarkerTopic{Topic: t.Topic}
			apis.MarkerLeaderEpoch.Set(&entry.UnknownTags, int64(t.LeaderEpoch))
			entries[key], m.Topics = len(m.Topics), append(m.Topics, entry)
		}
		entry := &m.Topics[entries[key]]
		entry.Partitions = append(entry.Partitions, t.Partition)
	}
	got := answers{}
	if resp, err := call(s.stopping, s, d.Broker, &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{m}}, s.WriteMarkers); err == nil {
		for _, out := range resp.Markers {
			for _, t := range out.Topics {
				for _, p := range t.Partitions {
					got.put(t.Topic, p.Partition, p.ErrorCode)
				}
			}
		}
	}
	codes := make([]kerrors.Code, len(d.Targets))
	for i, t := range d.Targets {
		codes[i] = got.of(t.TopicPartition)
	}
	runtime.Write(s.runtime, shard, func(sh *txn.Shard) (coordinator.Result[struct{}], error) {
		return coordinator.With(sh.Marked(s.runtime.Now(), d, codes), struct{}{}), nil
	}, func(struct{}, error) {})
}

// AnswerMarkers fills resp with the same code for each partition of req, in its order.
func AnswerMarkers(req *kmsg.WriteTxnMarkersRequest, resp *kmsg.WriteTxnMarkersResponse, code kerrors.Code) {
	for _, m := range req.Markers {
		out := kmsg.WriteTxnMarkersResponseMarker{ProducerID: m.ProducerID}
		for _, t := range m.Topics {
			rt := kmsg.WriteTxnMarkersResponseMarkerTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				rt.Partitions = append(rt.Partitions, kmsg.WriteTxnMarkersResponseMarkerTopicPartition{Partition: p, ErrorCode: int16(code)})
			}
			out.Topics = append(out.Topics, rt)
		}
		resp.Markers = append(resp.Markers, out)
	}
}

// WriteMarkers answers WriteTxnMarkers, from a coordinator or from an operator who aborts a
// hanging transaction.
func (s *Service) WriteMarkers(req *kmsg.WriteTxnMarkersRequest, done func(*kmsg.WriteTxnMarkersResponse)) {
	resp := kmsg.NewPtrWriteTxnMarkersResponse()
	AnswerMarkers(req, resp, kerrors.None)
	parts := countdown{then: func() { done(resp) }}
	defer parts.done()
	for i, m := range req.Markers {
		in := replica.MarkerAppend{Marker: record.Marker{
			Producer: record.Producer{ID: m.ProducerID, Epoch: m.ProducerEpoch}, Commit: m.Committed, CoordinatorEpoch: m.CoordinatorEpoch,
			Version: int16(m.TransactionVersion), Serial: apis.MarkerSerial.Or(&m.UnknownTags, 0),
		}}
		for j, t := range m.Topics {
			in.LeaderEpoch = int32(apis.MarkerLeaderEpoch.Or(&t.UnknownTags, -1))
			for k, p := range t.Partitions {
				in.TP = types.TopicPartition{Topic: t.Topic, Partition: p}
				parts.add()
				s.writeMarker(in, func(code kerrors.Code) {
					resp.Markers[i].Topics[j].Partitions[k].ErrorCode = int16(code)
					parts.done()
				})
			}
		}
	}
}

func (s *Service) writeMarker(in replica.MarkerAppend, done func(kerrors.Code)) {
	if p := in.Marker.Producer; p.ID < 0 || p.Epoch < 0 {
		done(kerrors.InvalidRequest)
		return
	}
	// A coordinator must be the only writer of its log, so it appends the marker itself.
	var w MarkerWriter = s.opts.Replicas
	switch in.TP.Topic {
	case types.ConsumerOffsetsTopic:
		w = s.opts.Groups
	case types.TransactionStateTopic:
		w = s.runtime
	}
	w.WriteMarker(in, func(err error) {
		code := kerrors.CodeOf(err)
		switch code {
		case kerrors.NotCoordinator, kerrors.CoordinatorNotAvailable, kerrors.CoordinatorLoadInProgress:
			code = kerrors.NotLeaderOrFollower
		case kerrors.InvalidTxnState:
			s.torn.Add(1)
			s.opts.Logger.Error("a transaction is torn: this partition keeps its first result, but others may have the second; compare them with tidemark reconcile",
				"partition", in.TP.String(), "reason", kerrors.MessageOf(err))
		}
		done(code)
	})
}
