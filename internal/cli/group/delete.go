package group

import (
	"bufio"
	"errors"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/groups"
	"github.com/tidemark-io/tidemark/internal/ops/words"
)

func deleteCommand(a *app.App) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:               "delete NAME...",
		Short:             "Delete groups without members and all their offsets",
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: a.CompleteGroups,
		Annotations:       map[string]string{"groups": "many"},
		RunE:              func(cmd *cobra.Command, args []string) error { return remove(cmd, a, args, yes) },
	}
	app.BindYes(cmd, &yes, "do not ask")
	return cmd
}

func remove(cmd *cobra.Command, a *app.App, names []string, yes bool) error {
	adm, err := connect(cmd.Context(), a)
	if err != nil {
		return err
	}
	defer adm.Close()
	ctx, cancel := a.Request(cmd.Context())
	defer cancel()
	for _, n := range names { // delete all or none, so check every group first
		v, err := load(ctx, adm, n)
		if errors.Is(err, kerr.GroupIDNotFound) {
			return app.Explain(kerr.GroupIDNotFound, "", "delete group %s", n)
		}
		if err != nil {
			return err
		}
		if v.Active() {
			return active(v)
		}
	}
	if !yes {
		if err := confirm(a, "Delete "+strings.Join(names, ", ")+" with all offsets?", "deleting "+strings.Join(names, ", ")); err != nil {
			return err
		}
	}
	answers, err := adm.DeleteGroups(ctx, names...)
	if err != nil {
		return refusedOr(err, "delete groups")
	}
	deleted := []string{}
	var failed error
	for _, r := range answers.Sorted() {
		if r.Err == nil {
			deleted = append(deleted, r.Group)
		} else if failed == nil {
			failed = refusedOr(r.Err, "delete group %s", r.Group)
		}
	}
	if a.JSON() {
		if err := a.Emit(map[string]any{"deleted": deleted}); err != nil {
			return err
		}
	} else if len(deleted) > 0 {
		a.Printf("deleted %s\n", strings.Join(deleted, ", "))
	}
	return failed
}

// active returns the error for changing offsets while the group has members.
func active(v groups.View) error {
	return app.Refused("group %s is in use: %s, state %s", v.Group, words.Of(int64(len(v.Members)), "member"), v.State).
		Fix("stop its members first; see \"tidemark group members %s\"", v.Group)
}

func confirm(a *app.App, question, what string) error {
	if !a.Interactive {
		return app.Refused("%s needs a yes", what).Fix("add --yes")
	}
	a.Note("%s Type yes to go on.", question)
	line, err := bufio.NewReader(a.In).ReadString('\n')
	if err != nil && line == "" || strings.TrimSpace(line) != "yes" {
		return app.Refused("nothing was deleted")
	}
	return nil
}
