package telemetry

import (
	"maps"
	"slices"
	"time"
)

// The schema registry.
var (
	schemaVersions = define("tidemark_schema_registry_versions", gauge,
		"Versions of all subjects, including soft-deleted ones, in this broker's copy of the schema registry.")
	schemaBytes = define("tidemark_schema_registry_size_bytes", gauge,
		"Size of the schema registry, which rejects new schemas beyond 256 MiB.")
	schemaAge = define("tidemark_schema_registry_age_seconds", gauge,
		"Time since this broker last read _schemas to its end. It tries every second.")
	schemaTroubles = define("tidemark_schema_registry_records_not_in_force", gauge,
		"Records of _schemas that this broker does not apply in full, by kind: unknown_record, ignored_setting or "+
			"id_conflict. Its log names the first.", "kind")
	schemaRequests = define("tidemark_schema_registry_requests_total", counter,
		"Requests to the schema registry, by outcome: served, refused (status 4xx) or failed (5xx).", "outcome")
)

// SchemaSample describes a broker's copy of the schema registry.
type SchemaSample struct {
	Versions, SizeBytes int
	Age                 time.Duration
	Troubles            map[string]int64 // by kind
}

// CollectSchemas registers a collector for the copy of the schema registry. read returns false while there is none.
func (r *Registry) CollectSchemas(read func() (SchemaSample, bool)) {
	all := []*metric{schemaVersions, schemaBytes, schemaAge, schemaTroubles}
	r.onScrape(all, nil, func(emit func(*metric, float64, ...string)) {
		s, ok := read()
		if !ok {
			return
		}
		emit(schemaVersions, float64(s.Versions))
		emit(schemaBytes, float64(s.SizeBytes))
		emit(schemaAge, s.Age.Seconds())
		for _, kind := range slices.Sorted(maps.Keys(s.Troubles)) {
			emit(schemaTroubles, float64(s.Troubles[kind]), kind)
		}
	})
}

// CollectSchemaRequests registers a collector for the listener of the schema registry.
func (r *Registry) CollectSchemaRequests(read func() (served, refused, failed int64)) {
	r.onScrape([]*metric{schemaRequests}, nil, func(emit func(*metric, float64, ...string)) {
		served, refused, failed := read()
		emit(schemaRequests, float64(served), "served")
		emit(schemaRequests, float64(refused), "refused")
		emit(schemaRequests, float64(failed), "failed")
	})
}
