package quota

import "github.com/tidemark-io/tidemark/internal/node/metadata/image"

// Kind is what a quota limits.
type Kind int8

// Kinds of quotas.
const (
	Produce    Kind = iota // bytes of Produce requests a second
	Fetch                  // bytes of Fetch responses a second
	Request                // percent of one processor
	Mutation               // partitions created or deleted a second
	Connection             // new connections of an address a second
	kinds
)

// Keys are the names of the quotas, by Kind.
var Keys = [kinds]string{image.QuotaProduce, image.QuotaFetch, image.QuotaRequest, image.QuotaMutations, image.QuotaConnections}

// part is one half of the entity that a quota applies to: a user or a client id. The zero
// value means that the quota does not look at it.
type part struct {
	set  bool
	name string // empty for the default; real names never are
}

// entity is what a quota applies to. For Connection, an address stands in the place of the user.
type entity struct{ user, client part }

// limits are the quotas of one Kind.
type limits map[entity]float64

// limitsOf returns the quotas in the cluster metadata.
func limitsOf(quotas image.ClientQuotas) (out [kinds]limits) {
	for q := range quotas.All() {
		e, address, known := entityOf(q.Entity)
		for k, key := range Keys {
			if v, ok := q.Values[key]; ok && known && address == (Kind(k) == Connection) {
				if out[k] == nil {
					out[k] = limits{}
				}
				out[k][e] = v
			}
		}
	}
	return out
}

// entityOf converts an entity of the metadata, and tells whether it is an address.
func entityOf(parts image.QuotaEntity) (e entity, address, known bool) {
	for _, p := range parts {
		at := part{set: true}
		if p.Name != nil {
			at.name = *p.Name
		}
		switch p.Type {
		case image.QuotaUser:
			e.user = at
		case image.QuotaClientID:
			e.client = at
		case image.QuotaIP:
			addr, ok := image.QuotaAddress(at.name)
			if ok {
				at.name = addr.String() // one address has many spellings
			}
			return entity{user: at}, true, len(parts) == 1 && (ok || p.Name == nil)
		default:
			return entity{}, false, false
		}
	}
	return e, false, true
}

// find returns the quota of a client: the first that exists, from the most specific to the
// most general. A quota for a user comes before any for a client id alone. shared names the
// clients that use the quota together.
func (l limits) find(c Client) (limit float64, shared entity, ok bool) {
	if len(l) == 0 {
		return 0, entity{}, false
	}
	user, client, anyone := part{true, c.User}, part{true, c.ClientID}, part{set: true}
	for _, e := range [...]entity{
		{user, client}, {user, anyone}, {user: user},
		{anyone, client}, {anyone, anyone}, {user: anyone},
		{client: client}, {client: anyone},
	} {
		if limit, ok = l[e]; !ok {
			continue
		}
		if e.user.set {
			shared.user = user
		}
		if e.client.set {
			shared.client = client
		}
		return limit, shared, true
	}
	return 0, entity{}, false
}
