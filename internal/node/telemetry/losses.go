package telemetry

var unacknowledgedLosses = define("tidemark_unacknowledged_losses", gauge,
	"Unclean elections and other losses in this node's history that nobody has acknowledged. Several nodes may count the same one.")

// CollectLosses registers a collector for the open losses. count returns false while it cannot know them.
func (r *Registry) CollectLosses(count func() (int, bool)) {
	r.onScrape([]*metric{unacknowledgedLosses}, nil, func(emit func(*metric, float64, ...string)) {
		if n, ok := count(); ok {
			emit(unacknowledgedLosses, float64(n))
		}
	})
}
