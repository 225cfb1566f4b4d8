package cluster

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// API is a request with the versions that some brokers serve.
type API struct {
	Key     int16   `json:"key"`
	Name    string  `json:"name"`
	Min     int16   `json:"min_version"`
	Max     int16   `json:"max_version"`
	Brokers []int32 `json:"brokers"`
}

// APIs returns what the brokers serve, by key. A request has several entries where the brokers differ. It fails if
// a broker does not answer.
func (r *Reader) APIs(ctx context.Context) ([]API, error) {
	nodes, err := r.Nodes(ctx)
	if err != nil {
		return nil, Failed(err, "list the brokers")
	}
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName = "tidemark"
	req.ClientSoftwareVersion = "1"
	var all []API
	for _, id := range nodes.IDs() {
		resp, err := r.Ask(ctx, id, req)
		if err == nil {
			err = kerr.ErrorForCode(resp.(*kmsg.ApiVersionsResponse).ErrorCode)
		}
		if err != nil {
			return nil, Failed(err, "ask broker %d for its versions", id)
		}
		for _, k := range resp.(*kmsg.ApiVersionsResponse).ApiKeys {
			same := func(a API) bool { return a.Key == k.ApiKey && a.Min == k.MinVersion && a.Max == k.MaxVersion }
			i := slices.IndexFunc(all, same)
			if i < 0 {
				i = len(all)
				all = append(all, API{Key: k.ApiKey, Name: kmsg.NameForKey(k.ApiKey), Min: k.MinVersion, Max: k.MaxVersion})
			}
			all[i].Brokers = append(all[i].Brokers, id)
		}
	}
	slices.SortStableFunc(all, func(a, b API) int { return cmp.Compare(a.Key, b.Key) })
	return all, nil
}
