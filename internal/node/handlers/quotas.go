package handlers

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// describeClientQuotas answers DescribeClientQuotas (48), versions 0 and 1 (KIP-546), from
// this broker's metadata.
func (b *Broker) describeClientQuotas(_ context.Context, _ *network.Request, req *kmsg.DescribeClientQuotasRequest) *kmsg.DescribeClientQuotasResponse {
	resp := kmsg.NewPtrDescribeClientQuotasResponse()
	filter, err := quotaFilterOf(req)
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = code(err), message(err)
		return resp
	}
	resp.ErrorMessage = new("") // as in Kafka

	resp.Entries = []kmsg.DescribeClientQuotasResponseEntry{} // null would mean an error
	for q := range b.d.Image().ClientQuotas.All() {
		if !filter.matches(q.Entity) {
			continue
		}
		out := kmsg.NewDescribeClientQuotasResponseEntry()
		for _, p := range q.Entity {
			e := kmsg.NewDescribeClientQuotasResponseEntryEntity()
			e.Type, e.Name = p.Type, p.Name
			out.Entity = append(out.Entity, e)
		}
		for _, key := range slices.SortedFunc(maps.Keys(q.Values), compareQuotaKeys) {
			v := kmsg.NewDescribeClientQuotasResponseEntryValue()
			v.Key, v.Value = key, q.Values[key]
			out.Values = append(out.Values, v)
		}
		resp.Entries = append(resp.Entries, out)
	}
	slices.SortStableFunc(resp.Entries, func(a, b kmsg.DescribeClientQuotasResponseEntry) int { return len(a.Entity) - len(b.Entity) })
	return resp
}

// quotaKeyOrder is the order in which Kafka's hash table holds these keys. The protocol promises none,
// but the tests of clients expect it.
var quotaKeyOrder = []string{"consumer_byte_rate", "request_percentage", "producer_byte_rate"}

func compareQuotaKeys(a, b string) int {
	return cmp.Or(slices.Index(quotaKeyOrder, a)-slices.Index(quotaKeyOrder, b), cmp.Compare(a, b))
}

// quotaFilter selects quotas by what they apply to.
type quotaFilter struct {
	exact  image.QuotaEntity // these parts, with these names
	any    []string          // parts of these types, with any name
	strict bool              // and no other parts
}

// quotaFilterOf checks the request as ClientQuotasImage.describe does.
func quotaFilterOf(req *kmsg.DescribeClientQuotasRequest) (quotaFilter, error) {
	f := quotaFilter{strict: req.Strict}
	seen := map[string]bool{}
	for _, c := range req.Components {
		switch {
		case c.EntityType == "":
			return f, kerrors.New(kerrors.InvalidRequest, "Invalid empty entity type.")
		case seen[c.EntityType]:
			return f, kerrors.New(kerrors.InvalidRequest, "Entity type %s cannot appear more than once in the filter.", c.EntityType)
		case c.EntityType != image.QuotaUser && c.EntityType != image.QuotaClientID && c.EntityType != image.QuotaIP:
			return f, kerrors.New(kerrors.UnsupportedVersion, "Unsupported entity type %s", c.EntityType)
		case (c.MatchType == kmsg.QuotasMatchTypeExact) != (c.Match != nil):
			return f, kerrors.New(kerrors.InvalidRequest, "a name goes with the match type EXACT, and with no other")
		}
		seen[c.EntityType] = true
		switch c.MatchType {
		case kmsg.QuotasMatchTypeExact, kmsg.QuotasMatchTypeDefault:
			f.exact = f.exact.With(image.QuotaPart{Type: c.EntityType, Name: c.Match})
		case kmsg.QuotasMatchTypeAny:
			f.any = append(f.any, c.EntityType)
		default:
			return f, kerrors.New(kerrors.InvalidRequest, "Unknown match type %d", c.MatchType)
		}
	}
	if seen[image.QuotaIP] && len(seen) > 1 {
		return f, kerrors.New(kerrors.InvalidRequest, "Invalid entity filter component combination. "+
			"IP filter component should not be used with user or clientId filter component.")
	}
	return f, nil
}

func (f *quotaFilter) matches(e image.QuotaEntity) bool {
	for _, want := range f.exact {
		p, ok := e.Get(want.Type)
		if !ok || (p.Name == nil) != (want.Name == nil) || p.Name != nil && *p.Name != *want.Name {
			return false
		}
	}
	for _, typ := range f.any {
		if _, ok := e.Get(typ); !ok {
			return false
		}
	}
	return !f.strict || len(e) == len(f.exact)+len(f.any)
}
