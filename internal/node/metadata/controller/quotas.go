package controller

import (
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// AlterClientQuotas sets and removes quotas (KIP-546, ClientQuotaControlManager). An entity
// with an error keeps its quotas, and the others are changed. All changes become visible
// together.
func (c *Core) AlterClientQuotas(req *kmsg.AlterClientQuotasRequest) Result[*kmsg.AlterClientQuotasResponse] {
	resp := kmsg.NewPtrAlterClientQuotasResponse()
	resp.Version = req.Version
	result := Result[*kmsg.AlterClientQuotasResponse]{Response: resp, Atomic: true}
	seen := map[string]int{} // index in resp.Entries
	for i := range req.Entries {
		entity := entityOf(req.Entries[i].Entity)
		if first, twice := seen[entity.String()]; twice {
			setQuotaError(&resp.Entries[first], kerrors.New(kerrors.InvalidRequest, "Ignoring duplicate entity %s", entity))
			continue
		}
		seen[entity.String()] = len(resp.Entries)
		out := kmsg.NewAlterClientQuotasResponseEntry()
		for _, p := range entity {
			e := kmsg.NewAlterClientQuotasResponseEntryEntity()
			e.Type, e.Name = p.Type, p.Name
			out.Entity = append(out.Entity, e)
		}
		records, err := c.alterQuotas(entity, req.Entries[i].Ops)
		if err != nil {
			setQuotaError(&out, err)
		}
		resp.Entries = append(resp.Entries, out)
		result.Records = append(result.Records, records...)
	}
	if req.ValidateOnly {
		result.Records = nil
	}
	return result
}

func setQuotaError(out *kmsg.AlterClientQuotasResponseEntry, err *kerrors.Error) {
	out.ErrorCode, out.ErrorMessage = int16(err.Code), &err.Message
}

// entityOf returns the entity of a request. If a type is named twice, the last one counts.
func entityOf(parts []kmsg.AlterClientQuotasRequestEntryEntity) image.QuotaEntity {
	var out image.QuotaEntity
	for _, p := range parts {
		out = out.With(image.QuotaPart{Type: p.Type, Name: p.Name})
	}
	return out
}

func (c *Core) alterQuotas(entity image.QuotaEntity, ops []kmsg.AlterClientQuotasRequestEntryOp) ([]recordschema.MetadataRecord, *kerrors.Error) {
	if err := checkQuotaEntity(entity); err != nil {
		return nil, err
	}
	var now map[string]float64
	if q, ok := c.now().ClientQuotas.Get(entity); ok {
		now = q.Values
	}
	var records []recordschema.MetadataRecord
	changed := map[string]bool{}
	for _, op := range ops {
		if changed[op.Key] {
			return nil, kerrors.New(kerrors.InvalidRequest, "Duplicate quota key %s not updating quota for this entity %s", op.Key, entity)
		}
		changed[op.Key] = true
		old, set := now[op.Key]
		rec := &recordschema.ClientQuotaRecord{Entity: entity.Record(), QuotaKey: op.Key, Value: op.Value}
		if op.Remove {
			rec.Remove, rec.Value = true, 0
		} else if err := checkQuota(entity, op.Key, op.Value); err != nil {
			return nil, err
		}
		if set != !op.Remove || set && old != op.Value {
			records = append(records, rec)
		}
	}
	return records, nil
}

func checkQuotaEntity(entity image.QuotaEntity) *kerrors.Error {
	if len(entity) == 0 {
		return kerrors.New(kerrors.InvalidRequest, "Invalid empty client quota entity")
	}
	for _, p := range entity {
		switch {
		case p.Type != image.QuotaUser && p.Type != image.QuotaClientID && p.Type != image.QuotaIP:
			return kerrors.New(kerrors.InvalidRequest, "Unhandled client quota entity type: %s", p.Type)
		case p.Name != nil && *p.Name == "":
			return kerrors.New(kerrors.InvalidRequest, "Empty %s not supported", p.Type)
		}
	}
	return nil
}

// checkQuotaAddress refuses a host name, which Apache Kafka would resolve once, on each broker by
// itself. A quota that has come from there can still be removed.
func checkQuotaAddress(entity image.QuotaEntity, ip image.QuotaPart) *kerrors.Error {
	if len(entity) > 1 {
		return kerrors.New(kerrors.InvalidRequest, "Invalid quota entity combination, IP entity should not be combined with User or ClientId")
	}
	if ip.Name == nil {
		return nil
	}
	if _, ok := image.QuotaAddress(*ip.Name); !ok {
		return kerrors.New(kerrors.InvalidRequest, "%s is not a valid IP address. Host names are not resolved.", *ip.Name)
	}
	return nil
}

// checkQuota checks a new value.
func checkQuota(entity image.QuotaEntity, key string, value float64) *kerrors.Error {
	keys := []string{image.QuotaProduce, image.QuotaFetch, image.QuotaRequest, image.QuotaMutations}
	if ip, ok := entity.Get(image.QuotaIP); ok {
		if err := checkQuotaAddress(entity, ip); err != nil {
			return err
		}
		keys = []string{image.QuotaConnections}
	}
	switch {
	case !slices.Contains(keys, key):
		return kerrors.New(kerrors.InvalidRequest, "Invalid configuration key %s", key)
	case math.IsNaN(value) || math.IsInf(value, 0):
		return kerrors.New(kerrors.InvalidRequest, "Quota %s must be a finite number", key)
	case !(value > 0):
		return kerrors.New(kerrors.InvalidRequest, "Quota %s must be greater than 0", key)
	case key == image.QuotaRequest || key == image.QuotaMutations:
		return nil
	case key == image.QuotaConnections && value > math.MaxInt32:
		return kerrors.New(kerrors.InvalidRequest, "Proposed value for %s is too large for an INT.", key)
	case value > math.MaxInt64:
		return kerrors.New(kerrors.InvalidRequest, "Proposed value for %s is too large for a LONG.", key)
	case value != math.Trunc(value):
		return kerrors.New(kerrors.InvalidRequest, "%s cannot be a fractional value.", key)
	}
	return nil
}
