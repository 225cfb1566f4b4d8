package user

import (
	"cmp"
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/client/clientfile"
	"github.com/tidemark-io/tidemark/internal/ops/access"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
)

func importCommand(a *app.App) *cobra.Command {
	var source string
	cmd := &cobra.Command{
		Use:   "import FILE...",
		Short: "Add the users of client files, with the passwords that their clients have",
		Long: "Adds the user of each client file with its password, for both mechanisms of SCRAM. No cluster tells its passwords,\n" +
			"so this is how users come along in a move. A FILE may also be the properties or the YAML of Spring Boot. A user who\n" +
			"is already there stays as it is, and the exit code is 2 if it has another password. If a file has a mistake, no user\n" +
			"is added.\n\n" +
			"With --mirror, each login must work in the old cluster. Without it, a user or a password that looks like a placeholder,\n" +
			"such as ${kafka.password}, is refused.",
		Example: "  tidemark user import shop.properties billing/application.yml --mirror old",
		Args:    cobra.MinimumNArgs(1),
		RunE:    func(cmd *cobra.Command, args []string) error { return importUsers(cmd, a, args, source) },
	}
	cmd.Flags().StringVar(&source, "mirror", "", "try each login first in the old cluster, whose context has this `NAME`")
	_ = cmd.RegisterFlagCompletionFunc("mirror", app.CompleteContexts)
	return cmd
}

// fileLogin is a login with the file that has it.
type fileLogin struct {
	path string
	clientfile.PasswordLogin
}

// readLogins returns the logins of some files, with one for each user.
func readLogins(paths []string) (all []fileLogin, err error) {
	passwords := map[string]string{}
	for _, path := range paths {
		logins, err := clientfile.ReadLogins(path)
		if err != nil {
			return nil, app.Usage("%w", err)
		}
		if len(logins) == 0 {
			return nil, app.Usage("%s has no user with a password", path).Fix("name files with a login of SCRAM or PLAIN")
		}
		for _, l := range logins {
			if err := cmp.Or(access.CheckName(l.User), access.CheckPassword(l.Password)); err != nil {
				return nil, app.Usage("%s: %w", path, err)
			}
			switch earlier, seen := passwords[l.User]; {
			case !seen:
				passwords[l.User] = l.Password
				all = append(all, fileLogin{path, l})
			case earlier != l.Password:
				return nil, app.Usage("%s has another password for user %s than an earlier login", path, l.User)
			}
		}
	}
	return all, nil
}

// checkSpellings stands in for a cluster that could tell whether the logins are right.
func checkSpellings(logins []fileLogin) error {
	for _, l := range logins {
		if l.HasReference() {
			return app.Usage("%s: the user or the password may be a placeholder, so no user is added", l.path).
				Fix("put in the real one. If this is it, prove that with --mirror, or use \"tidemark user add\"")
		}
	}
	return nil
}

// tryLogins logs in to the cluster of a context as each user. The addresses and whom to trust are the context's.
func tryLogins(ctx context.Context, a *app.App, source string, logins []fileLogin) error {
	old, err := a.Beside(source)
	if err != nil {
		return err
	}
	for _, l := range logins {
		if l.Login.Name() == "PLAIN" && old.File.TLS == nil && !l.InClear {
			return app.Refused("%s: the context %s has no TLS, so the password of %s would travel in the clear", l.path, source, l.User).
				Fix("name a context for the listener that the clients use")
		}
		old.File.Login, old.File.Who = l.Login, l.Who
		cl, err := old.Client(ctx)
		if err != nil {
			return app.Failed("%s: no user is added, because its login has failed in %s: %s", l.path, source, app.From(err).Message).
				Fix("put in the password that the application really has, and see that the context names the listener that it uses")
		}
		cl.Close()
	}
	return nil
}

func importUsers(cmd *cobra.Command, a *app.App, paths []string, source string) error {
	logins, err := readLogins(paths)
	if err != nil {
		return err
	}
	if source == "" {
		err = checkSpellings(logins)
	} else {
		err = tryLogins(cmd.Context(), a, source, logins)
	}
	if err != nil {
		return err
	}
	var results []setResult
	var differing []string
	for _, l := range logins {
		result, err := importUser(cmd, a, l.PasswordLogin)
		if err != nil {
			return err
		}
		results = append(results, result)
		login := access.Accepted
		if result.Existed {
			login, _ = LogIn(a, "tidemark-import").Try(cmd.Context(), result.User, l.Password) // a failure leaves it NotServed
		}
		if login == access.Rejected {
			differing = append(differing, result.Name)
		}
		switch {
		case a.JSON():
		case result.Existed:
			a.Printf("user %s is already there, %s\n", result.Name, passwordWords[login])
		default:
			a.Printf("added user %s with %s\n", result.Name, mechanismsOf(result.User))
		}
	}
	if a.JSON() {
		err = a.Emit(map[string][]setResult{"users": results})
	}
	if err == nil && len(differing) > 0 {
		return app.Finding("these users have another password than their files, so their clients cannot log in: %s", strings.Join(differing, ", ")).
			Fix("correct the file, or set the password with \"tidemark user password\"")
	}
	return err
}

var passwordWords = map[access.Login]string{
	access.Accepted:  "with this password",
	access.Rejected:  "with another password, which it keeps",
	access.NotServed: "and keeps its password, which could not be compared on this listener",
}

func importUser(cmd *cobra.Command, a *app.App, account clientfile.PasswordLogin) (setResult, error) {
	u, err := find(cmd, a, account.User)
	if err != nil || len(u.Credentials) > 0 {
		return setResult{User: u, Existed: true}, err
	}
	want := access.DefaultCredentials()
	err = a.WithReader(cmd.Context(), func(ctx context.Context, r *cluster.Reader) error {
		if err := access.SetPassword(ctx, r, u, account.Password, want); err != nil {
			return new(setOptions).failed(err, account.Password)
		}
		return nil
	})
	return setResult{User: access.User{Name: u.Name, Credentials: want}}, err
}
