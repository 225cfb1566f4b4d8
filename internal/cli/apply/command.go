package apply

import (
	"context"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/cli/app/dial"
	"github.com/tidemark-io/tidemark/internal/cli/preview"
	"github.com/tidemark-io/tidemark/internal/ops/access"
	"github.com/tidemark-io/tidemark/internal/ops/desired"
	"github.com/tidemark-io/tidemark/internal/text/textfile"
)

// Command returns the apply command.
func Command(a *app.App) *cobra.Command {
	var flags preview.Flags
	var prune, exports bool
	cmd := &cobra.Command{
		Use:   "apply FILE",
		Short: "Make topics, users, ACLs and quotas as a file says",
		Long: "Compares the cluster with FILE, which is YAML or JSON, shows the difference, and makes it after a yes. With - as FILE,\n" +
			"it reads standard input. It removes nothing without --prune, and never a topic. See docs/operations/apply.md.\n\n" +
			"With --dry-run, the exit code is 2 if the cluster differs. It is 4, and nothing is changed, if the file would lose\n" +
			"records, move keys or replicas, lock out this command or the nodes, or give a right by pruning an ACL.",
		Example: "  tidemark apply --export > cluster.yaml\n  tidemark apply cluster.yaml --dry-run\n  tidemark apply cluster.yaml --prune --yes",
		Args: func(cmd *cobra.Command, args []string) error {
			if exports && len(args) > 0 {
				return app.Usage("--export prints the file, and takes none").Fix("write \"tidemark apply --export > FILE\"")
			}
			if exports {
				return nil
			}
			return cobra.ExactArgs(1)(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if exports {
				return export(cmd.Context(), a)
			}
			r := &run{App: a, flags: flags, options: desired.Options{Prune: prune}}
			if err := r.load(args[0]); err != nil {
				return app.Usage("%w", err)
			}
			return r.apply(cmd.Context())
		},
	}
	flags.Bind(cmd)
	cmd.Flags().BoolVar(&prune, "prune", false, "also remove the users, ACLs, quotas and settings of its topics that the file does not have")
	cmd.Flags().BoolVar(&exports, "export", false, "print the cluster as such a file, without passwords")
	for _, other := range []string{"prune", "yes", "dry-run"} {
		cmd.MarkFlagsMutuallyExclusive("export", other)
	}
	return cmd
}

// load reads the file and its passwords.
func (r *run) load(path string) (err error) {
	var text []byte
	name := path
	if path == "-" {
		name = "standard input"
		r.Interactive = false // an answer could not be typed
		text, err = textfile.ReadAll(name, r.In)
	} else {
		text, err = textfile.ReadFile(path)
	}
	if err != nil {
		return err
	}
	if r.file, err = desired.Parse(name, text); err != nil {
		return err
	}
	r.passwords, err = desired.ReadPasswords(r.file, filepath.Dir(path), os.Getenv)
	return err
}

// connect returns the cluster of the command. Close its reader.
func connect(ctx context.Context, a *app.App) (desired.Cluster, error) {
	reader, err := a.Reader(ctx)
	logIn := func(ctx context.Context, m access.Mechanism, user, password string) error {
		auth := scram.Auth{User: user, Pass: password}
		mechanism := auth.AsSha512Mechanism()
		if m == access.SHA256 {
			mechanism = auth.AsSha256Mechanism()
		}
		dialer := dial.New(a.File.TLS, a.Timeout)
		cl, err := kgo.NewClient(kgo.SeedBrokers(a.Bootstrap...), kgo.Dialer(dialer.Dial), kgo.SASL(mechanism), kgo.ClientID("tidemark-apply"))
		if err != nil {
			return err
		}
		defer cl.Close()
		return dialer.FirstContact(ctx, cl)
	}
	return desired.Cluster{Reader: reader, Timeout: a.Timeout, LogIn: logIn}, err
}
