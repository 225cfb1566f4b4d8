package backup

import (
	"github.com/spf13/cobra"

	"github.com/tidemark-io/tidemark/internal/cli/app"
)

// Command returns the backup command, with restore as one of its subcommands.
func Command(a *app.App, restore *cobra.Command) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "backup",
		Short: "Take, list and verify restore points, and make a new cluster from one",
		Long: "Works with restore points. A restore point is the whole cluster at one instant: records, offsets, transactions,\n" +
			"commits, settings, users, ACLs and schemas. With backup.enable=true, the brokers write one to the bucket of\n" +
			"remote.log.storage.url about once a minute. \"tidemark remote restore --at\" brings a single topic back from a point.\n" +
			"See docs/operations/backup.md.",
	}
	cmd.AddCommand(nowCommand(a), listCommand(a), restore)
	return cmd
}
