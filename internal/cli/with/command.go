package with

import (
	"context"
	"errors"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tidemark-io/tidemark/internal/cli/app"
)

// Starter starts throw-away clusters.
type Starter interface {
	// StartThrowaway returns when the cluster serves clients. It writes errors of the nodes to log.
	StartThrowaway(ctx context.Context, spec Spec, log io.Writer) (Cluster, error)
}

// Spec describes a cluster with a schema registry.
type Spec struct {
	Nodes    int
	Settings map[string]string
	Topics   []Topic
}

// Topic is a topic that exists from the start. Partitions is 0 for the cluster's default.
type Topic struct {
	Name       string
	Partitions int32
}

// Cluster is a running cluster.
type Cluster interface {
	Addrs() []string
	RegistryURL() string
	Close() error
}

// addresses is the line that is printed without a command.
type addresses struct {
	BootstrapServers  string `json:"bootstrap_servers"`
	SchemaRegistryURL string `json:"schema_registry_url"`
}

// Command returns the command "with".
func Command(a *app.App, starter Starter) *cobra.Command {
	var nodes int
	var topics, settings []string
	cmd := &cobra.Command{
		Use:   "with [flags] [-- COMMAND [ARGUMENT...]]",
		Short: "Run a command, such as your tests, with a throw-away cluster",
		Long: "Start a cluster with a schema registry on free ports of loopback, and run a command with KAFKA_BOOTSTRAP_SERVERS,\n" +
			"SCHEMA_REGISTRY_URL and TIDEMARK_BOOTSTRAP_SERVER set. The command gets the signals that this process receives, and\n" +
			"its exit code is passed on. The records are kept in memory, and are gone when the command ends.\n\n" +
			"Without a command, print the addresses as one line of JSON, and run until standard input closes.\n\n" +
			"docs/testing.md has examples, and the settings that differ from those of a production cluster.",
		Example: `  tidemark with --nodes 3 --topic orders:6 -- pytest
  tidemark with --set auto.create.topics.enable=false -- mvn test
  tidemark with --topic orders`,
		// No context or client file is read, so a broken one cannot stop the tests.
		PersistentPreRun: func(*cobra.Command, []string) {},
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, flag := range []string{"bootstrap-server", "command-config", "context"} {
				if cmd.Flags().Changed(flag) {
					return app.Usage("--%s names another cluster, and this command starts its own", flag).Fix("leave it out")
				}
			}
			if cmd.ArgsLenAtDash() == 0 && len(args) == 0 { // as when a script's variable is empty
				return app.Usage("there is no command after --").Fix("name one, or leave out the -- to get the addresses")
			}
			spec, err := parseSpec(nodes, topics, settings)
			if err != nil {
				return err
			}
			return run(cmd.Context(), a, starter, spec, args)
		},
	}
	f := cmd.Flags()
	f.SetInterspersed(false)
	f.IntVar(&nodes, "nodes", 1, "`NUMBER` of brokers, at most 16")
	f.StringArrayVar(&topics, "topic", nil, "topic to create, as `NAME[:PARTITIONS]`; may be repeated")
	f.StringArrayVar(&settings, "set", nil, "setting of the brokers as `KEY=VALUE`; may be repeated")
	return cmd
}

func parseSpec(nodes int, topics, settings []string) (Spec, error) {
	spec := Spec{Nodes: nodes, Settings: map[string]string{}}
	if nodes < 1 {
		return spec, app.Usage("--nodes is %d; it must be at least 1", nodes)
	}
	for _, text := range topics {
		if strings.HasPrefix(text, "--") { // as when a script's variable is empty
			return spec, app.Usage("--topic has no name before %s", text).Fix("write --topic orders:6")
		}
		if strings.Contains(text, "=") {
			return spec, app.Usage("--topic %s: the name of a topic cannot contain \"=\"", text).Fix("write NAME:PARTITIONS, as in --topic orders:6")
		}
		name, number, hasNumber := strings.Cut(text, ":")
		partitions, err := strconv.ParseInt(number, 10, 32)
		if hasNumber && (err != nil || partitions < 1) {
			return spec, app.Usage("--topic %s: %q is no number of partitions", text, number).Fix("write --topic orders:6, and repeat the flag for each topic")
		}
		spec.Topics = append(spec.Topics, Topic{Name: name, Partitions: int32(partitions)})
	}
	for _, text := range settings {
		key, value, hasValue := strings.Cut(text, "=")
		if !hasValue {
			return spec, app.Usage("--set %s has no value", text).Fix("write --set KEY=VALUE")
		}
		spec.Settings[strings.TrimSpace(key)] = value
	}
	return spec, nil
}

func run(ctx context.Context, a *app.App, starter Starter, spec Spec, command []string) error {
	starting, cancel := a.Request(ctx)
	cluster, err := starter.StartThrowaway(starting, spec, a.Err)
	cancel()
	if err != nil {
		return app.Failed("the cluster does not start: %w", err)
	}
	addrs := addresses{BootstrapServers: strings.Join(cluster.Addrs(), ","), SchemaRegistryURL: cluster.RegistryURL()}
	if len(command) == 0 {
		err = serveUntilInputEnds(ctx, a, addrs)
	} else {
		err = runCommand(ctx, a, addrs, command)
	}
	if closeErr := cluster.Close(); closeErr != nil {
		if err != nil { // the command's exit code stays
			a.Report(closeErr)
			return err
		}
		return app.Failed("%w", closeErr)
	}
	return err
}

func serveUntilInputEnds(ctx context.Context, a *app.App, addrs addresses) error {
	if err := a.EmitLine(addrs); err != nil {
		return err
	}
	if a.Interactive {
		a.Note("the cluster runs until Ctrl-D or Ctrl-C")
	}
	ended := make(chan error, 1)
	go func() {
		_, err := io.Copy(io.Discard, a.In)
		ended <- err
	}()
	select {
	case err := <-ended:
		if err != nil && !errors.Is(err, io.ErrClosedPipe) {
			return app.Failed("standard input cannot be read: %w", err)
		}
	case <-ctx.Done():
	}
	return nil
}
