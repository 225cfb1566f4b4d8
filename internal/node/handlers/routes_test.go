package handlers

import (
	"bytes"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// asked returns a request of an API. If the response has an error code for each requested
// item, the request contains one item.
func asked(key int16) kmsg.Request {
	req := kmsg.RequestForKey(key)
	switch req := req.(type) {
	case *kmsg.CreateTopicsRequest:
		req.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "t"}}
	case *kmsg.DeleteTopicsRequest:
		req.Topics, req.TopicNames = []kmsg.DeleteTopicsRequestTopic{{Topic: kmsg.StringPtr("t")}}, []string{"t"}
	case *kmsg.CreatePartitionsRequest:
		req.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: "t"}}
	case *kmsg.DescribeConfigsRequest:
		req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceName: "t"}}
	case *kmsg.AlterConfigsRequest:
		req.Resources = []kmsg.AlterConfigsRequestResource{{ResourceName: "t"}}
	case *kmsg.IncrementalAlterConfigsRequest:
		req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceName: "t"}}
	case *kmsg.AlterClientQuotasRequest:
		req.Entries = []kmsg.AlterClientQuotasRequestEntry{{Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user"}}}}
	case *kmsg.WriteTxnMarkersRequest:
		req.Markers = []kmsg.WriteTxnMarkersRequestMarker{{Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "t", Partitions: []int32{0}}}}}
	case *kmsg.FetchRequest:
		req.Topics = []kmsg.FetchRequestTopic{{Topic: "t", Partitions: make([]kmsg.FetchRequestTopicPartition, 1)}}
	case *kmsg.OffsetCommitRequest:
		req.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "t", Partitions: make([]kmsg.OffsetCommitRequestTopicPartition, 1)}}
	case *kmsg.TxnOffsetCommitRequest:
		req.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: "t", Partitions: make([]kmsg.TxnOffsetCommitRequestTopicPartition, 1)}}
	case *kmsg.AddPartitionsToTxnRequest:
		req.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "t", Partitions: []int32{0}}}
	case *kmsg.AlterUserSCRAMCredentialsRequest:
		req.Deletions = []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "u"}}
	case *kmsg.CreateACLsRequest:
		req.Creations = make([]kmsg.CreateACLsRequestCreation, 1)
	case *kmsg.DeleteACLsRequest:
		req.Filters = make([]kmsg.DeleteACLsRequestFilter, 1)
	case *kmsg.AlterReplicaLogDirsRequest:
		req.Dirs = []kmsg.AlterReplicaLogDirsRequestDir{{Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: "t", Partitions: []int32{0}}}}}
	case *kmsg.InitializeShareGroupStateRequest:
		req.Topics = []kmsg.InitializeShareGroupStateRequestTopic{{Partitions: make([]kmsg.InitializeShareGroupStateRequestTopicPartition, 1)}}
	case *kmsg.ReadShareGroupStateRequest:
		req.Topics = []kmsg.ReadShareGroupStateRequestTopic{{Partitions: make([]kmsg.ReadShareGroupStateRequestTopicPartition, 1)}}
	case *kmsg.WriteShareGroupStateRequest:
		req.Topics = []kmsg.WriteShareGroupStateRequestTopic{{Partitions: make([]kmsg.WriteShareGroupStateRequestTopicPartition, 1)}}
	case *kmsg.DeleteShareGroupStateRequest:
		req.Topics = []kmsg.DeleteShareGroupStateRequestTopic{{Partitions: make([]kmsg.DeleteShareGroupStateRequestTopicPartition, 1)}}
	case *kmsg.ReadShareGroupStateSummaryRequest:
		req.Topics = []kmsg.ReadShareGroupStateSummaryRequestTopic{{Partitions: make([]kmsg.ReadShareGroupStateSummaryRequestTopicPartition, 1)}}
	case *kmsg.ElectLeadersRequest:
		req.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: "t", Partitions: []int32{0}}}
	}
	return req
}

// TestRoutesCoverKafka: each API of Apache Kafka has one row, in order. A row that does not
// serve what Kafka serves has a reason, and Tidemark serves nothing that Kafka does not.
func TestRoutesCoverKafka(t *testing.T) {
	rows, all := routes, apis.All()
	if len(rows) != len(all) {
		t.Fatalf("%d routes for %d APIs", len(rows), len(all))
	}
	for i, r := range rows {
		a := all[i]
		if int16(r.key) != a.Key {
			t.Fatalf("row %d is for API %d, want %s (%d)", i, r.key, a.Name, a.Key)
		}
		if r.broker != nil && !a.Broker || r.controller != nil && !a.Controller {
			t.Errorf("%s is served on a listener where Kafka does not serve it", a.Name)
		}
		if served := r.broker != nil || r.controller != nil; served != (r.needs.words != "") {
			t.Errorf("%s: served is %v, but the permission is %q", a.Name, served, r.needs.words)
		}
		everywhere := (r.broker != nil) == a.Broker && (r.controller != nil) == a.Controller
		if everywhere != (r.unserved == "") {
			t.Errorf("%s: served everywhere is %v, but the reason why not is %q", a.Name, everywhere, r.unserved)
		}
	}
}

// TestRefusalCarriesTheError: if a request can be refused as a whole, the encoded response
// contains the error code in every version.
func TestRefusalCarriesTheError(t *testing.T) {
	const code = kerrors.NotController
	d := newDispatcher(apis.Broker, nil, func(r *route) handler[*Broker] {
		if r.needs.words == "" {
			return nil
		}
		return (*Broker).forwarded
	})
	for _, r := range routes {
		a, _ := apis.ByKey(int16(r.key))
		if r.controller == nil && len(r.needs.whole) == 0 {
			continue // never forwarded, and nothing is asked of the client before its handler
		}
		for v := a.Min; v <= a.Max; v++ {
			if r.key == kmsg.DescribeLogDirs && v < 3 {
				continue // no code; clients take an empty list for a denial
			}
			req := asked(a.Key)
			req.SetVersion(v)
			resp := d.refuse(req, code)
			resp.SetVersion(v)
			if !bytes.Contains(resp.AppendTo(nil), []byte{0, byte(code)}) {
				t.Errorf("%s v%d: the answer does not carry %v", a.Name, v, code)
			}
		}
	}
}
