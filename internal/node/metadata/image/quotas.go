package image

import (
	"iter"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/tidemark-io/tidemark/internal/node/sorted"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// What quotas apply to.
const (
	QuotaUser     = "user"
	QuotaClientID = "client-id"
	QuotaIP       = "ip"
)

// Keys of quotas.
const (
	QuotaProduce     = "producer_byte_rate"
	QuotaFetch       = "consumer_byte_rate"
	QuotaRequest     = "request_percentage"
	QuotaMutations   = "controller_mutation_rate"
	QuotaConnections = "connection_creation_rate" // the only one for QuotaIP
)

// QuotaAddress returns the address that the name of a QuotaIP part stands for.
func QuotaAddress(name string) (netip.Addr, bool) {
	addr, err := netip.ParseAddr(strings.TrimSuffix(strings.TrimPrefix(name, "["), "]"))
	return addr.Unmap().WithZone(""), err == nil
}

// QuotaPart is one part of a QuotaEntity. A nil Name means the default.
type QuotaPart struct {
	Type string // user, client-id or ip
	Name *string
}

// QuotaEntity is what a quota applies to, for example a client id of a user. Its parts are
// sorted by type, and every type appears once.
type QuotaEntity []QuotaPart

// With returns the entity with another part, which replaces one of the same type.
func (e QuotaEntity) With(p QuotaPart) QuotaEntity {
	at, found := slices.BinarySearchFunc(e, p.Type, func(x QuotaPart, typ string) int { return strings.Compare(x.Type, typ) })
	if !found {
		return slices.Insert(slices.Clone(e), at, p)
	}
	e = slices.Clone(e)
	e[at] = p
	return e
}

// Get returns the part of a type.
func (e QuotaEntity) Get(typ string) (QuotaPart, bool) {
	i := slices.IndexFunc(e, func(p QuotaPart) bool { return p.Type == typ })
	if i < 0 {
		return QuotaPart{}, false
	}
	return e[i], true
}

// String returns the parts as text. It quotes names, so that different entities never look
// the same.
func (e QuotaEntity) String() string {
	var parts []string
	for _, p := range e {
		name := "<default>"
		if p.Name != nil {
			name = strconv.Quote(*p.Name)
		}
		parts = append(parts, p.Type+"="+name)
	}
	return strings.Join(parts, " ")
}

// Record returns the entity as records contain it.
func (e QuotaEntity) Record() []recordschema.QuotaEntity {
	var out []recordschema.QuotaEntity
	for _, p := range e {
		out = append(out, recordschema.QuotaEntity{EntityType: p.Type, EntityName: p.Name})
	}
	return out
}

// ClientQuota holds the quotas of one entity (KIP-546).
type ClientQuota struct {
	Entity QuotaEntity
	Values map[string]float64
}

// ClientQuotas are all quotas.
type ClientQuotas struct {
	byEntity sorted.Map[string, *ClientQuota]
}

// All yields the quotas in a stable order.
func (q ClientQuotas) All() iter.Seq[*ClientQuota] { return values(q.byEntity) }

// Get returns the quotas of an entity.
func (q ClientQuotas) Get(e QuotaEntity) (*ClientQuota, bool) { return q.byEntity.Get(e.String()) }

func (q ClientQuotas) replay(rec *recordschema.ClientQuotaRecord) {
	var entity QuotaEntity
	for _, e := range rec.Entity {
		entity = entity.With(QuotaPart{Type: e.EntityType, Name: e.EntityName})
	}
	key := entity.String()
	next := &ClientQuota{Entity: entity, Values: map[string]float64{}}
	if old, ok := q.byEntity.Get(key); ok {
		next.Values = maps.Clone(old.Values)
	}
	if rec.Remove {
		delete(next.Values, rec.QuotaKey)
	} else {
		next.Values[rec.QuotaKey] = rec.Value
	}
	if len(next.Values) == 0 {
		q.byEntity.Delete(key)
	} else {
		q.byEntity.Set(key, next)
	}
}
