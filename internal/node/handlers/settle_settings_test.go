package handlers

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

func TestChangedSettingsAreAnsweredWhenTheyShow(t *testing.T) {
	const group, key = kmsg.ConfigResourceTypeGroupConfig, "k"
	const topic = kmsg.ConfigResourceTypeTopic
	config := func(value *string) recordschema.MetadataRecord {
		return &recordschema.ConfigRecord{ResourceType: int8(group), ResourceName: "g", Name: key, Value: value}
	}
	change := func(op kmsg.IncrementalAlterConfigOp, value *string) kmsg.Request {
		return &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{
			{ResourceType: group, ResourceName: "g", Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Op: op, Value: value}}},
			{ResourceType: group, ResourceName: "refused", Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: new("x")}}},
		}}
	}
	changed := &kmsg.IncrementalAlterConfigsResponse{Resources: []kmsg.IncrementalAlterConfigsResponseResource{
		{ResourceType: group, ResourceName: "refused", ErrorCode: 40}, {ResourceType: group, ResourceName: "g"},
	}}
	user := image.QuotaEntity{{Type: image.QuotaUser}}
	for name, tc := range map[string]struct {
		req    kmsg.Request
		resp   kmsg.Response
		record recordschema.MetadataRecord
	}{
		"set":      {change(kmsg.IncrementalAlterConfigOpSet, new("c")), changed, config(new("c"))},
		"delete":   {change(kmsg.IncrementalAlterConfigOpDelete, nil), changed, config(nil)},
		"append":   {change(kmsg.IncrementalAlterConfigOpAppend, new("b,c")), changed, config(new("a,b,c"))},
		"subtract": {change(kmsg.IncrementalAlterConfigOpSubtract, new("a")), changed, config(new("b"))},
		"replace": {
			&kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{ResourceType: group, ResourceName: "g"}}},
			&kmsg.AlterConfigsResponse{Resources: []kmsg.AlterConfigsResponseResource{{ResourceType: group, ResourceName: "g"}}}, config(nil),
		},
		"replace in a mirror": {
			&kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
				ResourceType: topic, ResourceName: "m",
				Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: key, Value: new("v")}, {Name: "mirror.source", Value: new("")}},
			}}},
			&kmsg.AlterConfigsResponse{Resources: []kmsg.AlterConfigsResponseResource{{ResourceType: topic, ResourceName: "m"}}},
			&recordschema.ConfigRecord{ResourceType: int8(topic), ResourceName: "m", Name: key, Value: new("v")},
		},
		"hand back the settings of a topic, and turn tiering off": {
			&kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
				ResourceType: topic, ResourceName: "m",
				Configs: []kmsg.AlterConfigsRequestResourceConfig{
					{Name: "remote.storage.enable", Value: new("false")},
					{Name: "remote.log.id", Value: new("AAAAAAAAAAAAAAAAAAAAAg")}, {Name: "remote.log.restore", Value: new("")},
				},
			}}},
			&kmsg.AlterConfigsResponse{Resources: []kmsg.AlterConfigsResponseResource{{ResourceType: topic, ResourceName: "m"}}},
			&recordschema.ConfigRecord{ResourceType: int8(topic), ResourceName: "m", Name: "remote.storage.enable", Value: new("false")},
		},
		"quota": {
			&kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
				Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: image.QuotaUser}}, Ops: []kmsg.AlterClientQuotasRequestEntryOp{{Key: image.QuotaFetch, Value: 5}},
			}}},
			&kmsg.AlterClientQuotasResponse{}, &recordschema.ClientQuotaRecord{Entity: user.Record(), QuotaKey: image.QuotaFetch, Value: 5},
		},
	} {
		after := func(im *image.Image, r recordschema.MetadataRecord) *image.Image {
			d := image.NewDelta(im)
			if err := d.Replay(r, 0); err != nil {
				t.Fatal(err)
			}
			return d.Apply(im.Offset+1, 1)
		}
		mirror := &recordschema.ConfigRecord{ResourceType: int8(topic), ResourceName: "m", Name: "mirror.state", Value: new("stopped")}
		old, waits := after(after(image.Empty(), mirror), config(new("a,b"))), 0
		b := &Broker{d: BrokerDeps{AwaitImage: func(_ context.Context, ready func(*image.Image) bool) error {
			if waits++; ready(old) || !ready(after(old, tc.record)) {
				t.Errorf("%s: waits for something else than the change", name)
			}
			return nil
		}}}
		if b.settle(t.Context(), old, tc.req, tc.resp); waits != 1 {
			t.Errorf("%s: waits %d times", name, waits)
		}
	}
}
