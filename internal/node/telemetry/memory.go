package telemetry

import "github.com/tidemark-io/tidemark/internal/node/memory"

// CollectMemory registers a collector for the budget of what the node must remember. Without one there are no series.
func (r *Registry) CollectMemory(b *memory.Budget) {
	if b == nil {
		return
	}
	r.onScrape([]*metric{stateMax, stateUsed, stateRefusals}, nil, func(emit func(*metric, float64, ...string)) {
		usage := b.Usage()
		emit(stateMax, float64(usage.MaxBytes))
		for _, p := range usage.Parts {
			emit(stateUsed, float64(p.SizeBytes), p.Use.String())
			emit(stateRefusals, float64(p.Refusals), p.Use.String())
		}
	})
}
