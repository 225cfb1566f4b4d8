package telemetry

import (
	"cmp"
	"time"
)

// Login counts an attempt to log in. mechanism is one that the listener has, or "".
func (n *Network) Login(listener, mechanism string, again bool, outcome string) {
	kind := "first"
	if again {
		kind = "again"
	}
	n.logins.WithLabelValues(listener, cmp.Or(mechanism, "none"), kind, outcome).Inc()
}

// CollectKeySets shows when the key set of each listener with OAUTHBEARER was last read.
func (r *Registry) CollectKeySets(readAt func() map[string]time.Time) {
	r.onScrape([]*metric{keySetRead}, nil, func(emit func(*metric, float64, ...string)) {
		for listener, at := range readAt() {
			emit(keySetRead, float64(max(0, at.Unix())), listener)
		}
	})
}
