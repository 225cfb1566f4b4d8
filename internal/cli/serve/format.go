package serve

import (
	"crypto/rand"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/security/scram"
)

// FormatCommand returns the format command of "tidemark cluster".
func FormatCommand(a *app.App, node Node) *cobra.Command {
	var controllers, release string
	var users []string
	var src config.ServerSources
	var format config.Format
	cmd := &cobra.Command{
		Use:   "format",
		Short: "Prepare the data directories of a node for a cluster",
		Long: "Prepare the data directories of a node for a cluster. Run it once on each node, with the settings of its server and\n" +
			"the same --cluster-id. It deletes nothing, and leaves directories alone that are formatted already.\n\n" +
			"If controller.quorum.voters names the voters, that is all. With controller.quorum.bootstrap.servers, controllers also\n" +
			"need --initial-controllers, --standalone or --no-initial-controllers, as in kafka-storage.sh. \"tidemark cluster join\"\n" +
			"needs none of these, and no id. A single node needs a format only for a disk that is added or replaced.\n\n" +
			"If \"tidemark cluster init\" has written the settings, the id and the first user come from " + FormatFile + " beside them.",
		Example: `  tidemark cluster format --config node1.properties
  tidemark cluster format --config node2.properties --cluster-id MkU3OEVBNTcwNTJENDM2Qg`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := load(cmd, src)
			if err != nil {
				return err
			}
			if format.InitialControllers, err = config.ParseInitialControllers(controllers); err != nil {
				return app.Usage("--initial-controllers: %v", err).Fix("\"tidemark cluster new-id\" prints an id for each DIRECTORY")
			}
			if format.MetadataVersion, err = config.ParseReleaseVersion(release); err != nil && cmd.Flags().Changed("release-version") {
				return app.Usage("--release-version: %v", err)
			}
			if format, err = completeFormat(format, users, src, &cfg); err != nil {
				return err
			}
			return runFormat(a, node, cfg, format)
		},
	}
	settingsFlags(cmd, &src)
	f := cmd.Flags()
	f.StringVar(&format.ClusterID, "cluster-id", "", "`ID` of the cluster; without it a new one is made, for the first controller")
	f.BoolVar(&format.Standalone, "standalone", false, "make this node the only voter")
	f.StringVar(&controllers, "initial-controllers", "", "all voters as a `LIST` of ID@HOST:PORT:DIRECTORY, the same on each of them")
	f.BoolVar(&format.NewCluster, "new-cluster", false, "let a new cluster begin before all its controllers run; never use it for a replaced disk")
	f.StringArrayVar(&users, "add-scram", nil, "a first `USER` of a new cluster, as SCRAM-SHA-512=[name=N,password=P]; the same on each controller, and only the first format counts")
	f.BoolVar(&format.NoInitialControllers, "no-initial-controllers", false, "name no voters: a controller then follows the cluster until it is added to them; brokers need no flag")
	f.StringVar(&release, "release-version", "", "begin at the feature levels of this `RELEASE` of Apache Kafka, 4.3 or 4.4 (the default); the same on each controller")
	cmd.MarkFlagsMutuallyExclusive("standalone", "initial-controllers", "no-initial-controllers")
	return cmd
}

// completeFormat adds the users of --add-scram, and what the FormatFile and the environment say.
func completeFormat(f config.Format, users []string, src config.ServerSources, cfg *config.ServerConfig) (config.Format, error) {
	for _, text := range users {
		user, err := scram.ParseArgument(text, []byte(rand.Text()))
		if err != nil {
			return f, app.Usage("--add-scram: %v", err).Fix("write it as 'SCRAM-SHA-512=[name=admin,password=SECRET]'")
		}
		f.Users = append(f.Users, user)
	}
	f, err := withFormatFile(f, settingsFile(src))
	if err != nil {
		return f, app.Failed("%w", err).Fix("restore that file; move it away if these settings are not from \"tidemark cluster init\"")
	}
	if cfg.FirstStart != nil && f.ClusterID == "" {
		f.ClusterID = cfg.FirstStart.ClusterID
	}
	if f.ClusterID != "" && !config.ValidClusterID(f.ClusterID) {
		return f, app.Usage("--cluster-id %q is not an id", f.ClusterID).Fix("\"tidemark cluster new-id\" prints one")
	}
	return f, nil
}

func runFormat(a *app.App, node Node, cfg config.ServerConfig, f config.Format) error {
	if err := f.Check(&cfg); err != nil {
		return app.Usage("%v", err)
	}
	id, err := node.Format(cfg, f)
	if err != nil {
		return app.Failed("node %d was not formatted: %w", cfg.NodeID, err)
	}
	if a.JSON() {
		return a.Emit(map[string]any{"cluster_id": id, "node_id": cfg.NodeID})
	}
	a.Printf("node %d is formatted for cluster %s\n", cfg.NodeID, id)
	if f.ClusterID == "" {
		a.Printf("format the other nodes with --cluster-id %s\n", id)
	}
	return nil
}

// formatHint says what to do about a directory that a server has refused to format.
func formatHint(src config.ServerSources, cfg *config.ServerConfig) string {
	hint := "if a disk is not mounted, mount it and start again; "
	if cfg.Alone {
		return hint + "if it is a new one, run \"" + formatLine(src, cfg) + "\", see docs/disks.md"
	}
	return hint + "if this node or its disk is new, run \"" + formatLine(src, cfg) + "\" for the same cluster on every node, " +
		"or \"tidemark cluster join\"; a node that has lost its disk needs \"tidemark cluster join --replace\", see docs/voters.md"
}

// formatLine returns the format command for a server that was started with these sources.
func formatLine(src config.ServerSources, cfg *config.ServerConfig) string {
	line := "tidemark cluster format"
	if src.FileName != "" {
		line += " --config " + src.FileName
	}
	for _, kv := range src.Set {
		if key, _, _ := strings.Cut(kv, "="); strings.Contains(key, "password") || strings.HasSuffix(key, ".key") {
			kv = key + "=..."
		}
		line += " --set " + kv
	}
	if src.Flags.DataDir != "" {
		line += " --set log.dirs=" + src.Flags.DataDir
	}
	if src.Flags.NodeID != "" {
		line += " --set node.id=" + src.Flags.NodeID
	}
	if formatFileOf(settingsFile(src)) != "" || cfg.Alone { // the id is in that file, or in the other directories
		return line
	}
	line += " --cluster-id ID"
	if cfg.IsController && len(cfg.Voters) == 0 {
		line += " --initial-controllers LIST"
	}
	return line
}
