package cli

import (
	"github.com/spf13/cobra"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/cli/cluster"
	"github.com/tidemark-io/tidemark/internal/cli/partitions"
	"github.com/tidemark-io/tidemark/internal/cli/provision"
	"github.com/tidemark-io/tidemark/internal/cli/roll"
	"github.com/tidemark-io/tidemark/internal/cli/serve"
	"github.com/tidemark-io/tidemark/internal/cli/voters"
)

// clusterCommand returns "tidemark cluster" with its subcommands, one on each line.
func clusterCommand(a *app.App, node serve.Node) *cobra.Command {
	return cluster.Command(a,
		cluster.APIsCommand(a),
		partitions.ElectCommand(a),
		serve.AcceptLossCommand(a, node),
		partitions.ReassignCommand(a),
		provision.InitCommand(a, node),
		provision.AddCommand(a, node),
		provision.CertCommand(a, node),
		provision.SecureCommand(a),
		serve.FormatCommand(a, node),
		serve.JoinCommand(a, node),
		serve.RecoverCommand(a, node),
		voters.Command(a),
		roll.MayStopCommand(a),
		roll.MayShrinkCommand(a),
		roll.Command(a),
		roll.UpgradeCommand(a),
		roll.DowngradeCommand(a),
		roll.FeaturesCommand(a),
		serve.AdoptCommand(a, node),
	)
}
