package configs

import (
	"context"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
)

func subscriptionsCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "subscriptions", Short: "List the subscriptions to metrics of clients, by the names that --client-metrics takes", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.WithReader(cmd.Context(), func(ctx context.Context, r *cluster.Reader) error {
				req := kmsg.NewPtrListConfigResourcesRequest()
				req.ResourceTypes = []int8{int8(kmsg.ConfigResourceTypeClientMetrics)}
				resp, err := req.RequestWith(ctx, r)
				if err == nil {
					err = kerr.ErrorForCode(resp.ErrorCode)
				}
				if err != nil {
					return app.Explain(err, "", "list the subscriptions")
				}
				names := []string{}
				for _, found := range resp.ConfigResources {
					names = append(names, found.Name)
				}
				if slices.Sort(names); a.JSON() {
					return a.Emit(map[string][]string{"subscriptions": names})
				}
				for _, name := range names {
					a.Printf("%s\n", name)
				}
				if len(names) == 0 {
					a.Note("there are no subscriptions")
				}
				return nil
			})
		},
	}
}
