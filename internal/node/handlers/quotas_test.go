package handlers

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// TestDescribeClientQuotas (KIP-546): a filter selects quotas by what they apply to.
func TestDescribeClientQuotas(t *testing.T) {
	d := image.NewDelta(image.Empty())
	for i, e := range []image.QuotaEntity{
		{{Type: "user", Name: new("alice")}},
		{{Type: "user"}},
		{{Type: "client-id", Name: new("c")}, {Type: "user", Name: new("alice")}},
		{{Type: "client-id", Name: new("c")}},
	} {
		if err := d.Replay(&recordschema.ClientQuotaRecord{Entity: e.Record(), QuotaKey: image.QuotaFetch, Value: float64(i)}, 0); err != nil {
			t.Fatal(err)
		}
	}
	im := d.Apply(0, 1)
	b := &Broker{d: BrokerDeps{Image: func() *image.Image { return im }}}
	part := func(typ string, match kmsg.QuotasMatchType, name *string) kmsg.DescribeClientQuotasRequestComponent {
		return kmsg.DescribeClientQuotasRequestComponent{EntityType: typ, MatchType: match, Match: name}
	}
	const exact, byDefault, anyName = kmsg.QuotasMatchTypeExact, kmsg.QuotasMatchTypeDefault, kmsg.QuotasMatchTypeAny
	for _, tc := range []struct {
		parts  []kmsg.DescribeClientQuotasRequestComponent
		strict bool
		want   string // the values of the quotas, or an error
	}{
		{nil, false, "0 1 2 3"},
		{nil, true, ""},
		{[]kmsg.DescribeClientQuotasRequestComponent{part("user", exact, new("alice"))}, false, "0 2"},
		{[]kmsg.DescribeClientQuotasRequestComponent{part("user", exact, new("alice"))}, true, "0"},
		{[]kmsg.DescribeClientQuotasRequestComponent{part("user", byDefault, nil)}, false, "1"},
		{[]kmsg.DescribeClientQuotasRequestComponent{part("user", anyName, nil)}, true, "0 1"},
		{[]kmsg.DescribeClientQuotasRequestComponent{part("user", anyName, nil), part("client-id", exact, new("c"))}, true, "2"},
		{[]kmsg.DescribeClientQuotasRequestComponent{part("user", exact, nil)}, true, "INVALID_REQUEST"},
		{[]kmsg.DescribeClientQuotasRequestComponent{part("user", byDefault, new("x"))}, true, "INVALID_REQUEST"},
		{[]kmsg.DescribeClientQuotasRequestComponent{part("user", 7, nil)}, true, "INVALID_REQUEST"},
		{[]kmsg.DescribeClientQuotasRequestComponent{part("", anyName, nil)}, true, "INVALID_REQUEST"},
		{[]kmsg.DescribeClientQuotasRequestComponent{part("user", anyName, nil), part("user", anyName, nil)}, true, "INVALID_REQUEST"},
		{[]kmsg.DescribeClientQuotasRequestComponent{part("user", anyName, nil), part("ip", anyName, nil)}, true, "INVALID_REQUEST"},
		{[]kmsg.DescribeClientQuotasRequestComponent{part("team", anyName, nil)}, true, "UNSUPPORTED_VERSION"},
	} {
		resp := b.describeClientQuotas(t.Context(), nil, &kmsg.DescribeClientQuotasRequest{Components: tc.parts, Strict: tc.strict})
		var values []string
		for i := range 4 {
			for _, e := range resp.Entries {
				if e.Values[0].Value == float64(i) {
					values = append(values, fmt.Sprint(i))
				}
			}
		}
		got := strings.Join(values, " ")
		if resp.ErrorCode != 0 {
			got = kerrors.Code(resp.ErrorCode).Name()
		}
		if got != tc.want {
			t.Errorf("%+v, strict %v: %s, want %s", tc.parts, tc.strict, got, tc.want)
		}
	}
}

func TestQuotasAreDescribedInKafkasOrder(t *testing.T) {
	d, user := image.NewDelta(image.Empty()), image.QuotaPart{Type: "user", Name: new("alice")}
	for _, e := range []image.QuotaEntity{{{Type: "client-id", Name: new("c")}, user}, {user}} {
		for _, key := range []string{"request_percentage", "producer_byte_rate", "consumer_byte_rate"} {
			if err := d.Replay(&recordschema.ClientQuotaRecord{Entity: e.Record(), QuotaKey: key, Value: 1}, 0); err != nil {
				t.Fatal(err)
			}
		}
	}
	im := d.Apply(0, 1)
	b := &Broker{d: BrokerDeps{Image: func() *image.Image { return im }}}
	first := b.describeClientQuotas(t.Context(), nil, kmsg.NewPtrDescribeClientQuotasRequest()).Entries[0]
	if v := first.Values; len(first.Entity) != 1 || v[0].Key != "consumer_byte_rate" || v[1].Key != "request_percentage" {
		t.Errorf("the first entry is %+v", first)
	}
}
