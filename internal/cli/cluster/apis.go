package cluster

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
)

// served is an API with the versions that some brokers serve.
type served struct {
	Key     int16   `json:"key"`
	Name    string  `json:"name"`
	Min     int16   `json:"min_version"`
	Max     int16   `json:"max_version"`
	Brokers []int32 `json:"brokers"`
}

// APIsCommand returns the command that lists the versions of requests.
func APIsCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "apis",
		Short: "List the requests that the brokers serve, with their versions",
		Long:  "A request has several lines where the brokers differ. It fails if a broker does not answer.",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.WithReader(cmd.Context(), func(ctx context.Context, r *cluster.Reader) error {
				all, err := readAPIs(ctx, r)
				if err != nil {
					return app.From(err)
				}
				if a.JSON() {
					return a.Emit(map[string][]served{"apis": all})
				}
				t := app.NewTable(">KEY", "REQUEST", "VERSIONS", "BROKERS")
				for _, s := range all {
					t.Row(s.Key, s.Name, fmt.Sprintf("%d to %d", s.Min, s.Max), app.Ints(s.Brokers))
				}
				a.Print(t)
				return nil
			})
		},
	}
}

func readAPIs(ctx context.Context, r *cluster.Reader) (all []served, err error) {
	nodes, err := r.Nodes(ctx)
	if err != nil {
		return nil, cluster.Failed(err, "list the brokers")
	}
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "tidemark", "1"
	for _, id := range nodes.IDs() {
		resp, err := r.Ask(ctx, id, req)
		if err == nil {
			err = kerr.ErrorForCode(resp.(*kmsg.ApiVersionsResponse).ErrorCode)
		}
		if err != nil {
			return nil, cluster.Failed(err, "ask broker %d for its versions", id)
		}
		for _, k := range resp.(*kmsg.ApiVersionsResponse).ApiKeys {
			i := slices.IndexFunc(all, func(s served) bool { return s.Key == k.ApiKey && s.Min == k.MinVersion && s.Max == k.MaxVersion })
			if i < 0 {
				i, all = len(all), append(all, served{Key: k.ApiKey, Name: kmsg.NameForKey(k.ApiKey), Min: k.MinVersion, Max: k.MaxVersion})
			}
			all[i].Brokers = append(all[i].Brokers, id)
		}
	}
	slices.SortStableFunc(all, func(a, b served) int { return int(a.Key) - int(b.Key) })
	return all, nil
}
