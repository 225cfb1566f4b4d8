package admin

import (
	"context"

	"github.com/tidemark-io/tidemark/internal/ops/cluster"
)

// BrokerValues returns the values in force of some settings, with one map for each broker that runs. A setting in
// milliseconds that has no value gets that of its twin in minutes or hours.
func BrokerValues(ctx context.Context, r *cluster.Reader, names []string) ([]map[string]string, error) {
	nodes, err := r.Nodes(ctx)
	if err != nil {
		return nil, cluster.Failed(err, "list the brokers")
	}
	var all []map[string]string
	for _, id := range nodes.IDs() {
		settings, err := settingsOfBroker(ctx, r, id, withCoarser(OfBroker(""), names))
		if err != nil {
			return nil, err
		}
		values := map[string]string{}
		for _, name := range names {
			if s, _ := settingIn(settings, name); s.Value != nil {
				values[name] = *s.Value
			}
		}
		all = append(all, values)
	}
	return all, nil
}
