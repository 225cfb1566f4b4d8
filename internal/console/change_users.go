package console

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/tidemark-io/tidemark/internal/ops/access"
	"github.com/tidemark-io/tidemark/internal/ops/admin"
	"github.com/tidemark-io/tidemark/internal/security/acl"
	"github.com/tidemark-io/tidemark/internal/security/weblogin"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// changeUser adds a user, gives one a new password, or deletes one.
func (v *viewer) changeUser(r *http.Request, apply bool) (preview, error) {
	name, what := r.PostFormValue("user"), r.PostFormValue("what")
	if err := access.CheckName(name); err != nil && (what == "add" || name == "") {
		return preview{}, wrong("This cannot be the name of a user.", err.Error())
	}
	buttons := map[string]string{"add": "Add", "password": "Change the password", "delete": "Delete"}
	if buttons[what] == "" {
		return preview{}, wrong("The form does not say what to do.", "Use a button on the page of the users.")
	}
	typedPassword := r.PostFormValue("password")
	password := cmp.Or(typedPassword, access.NewPassword())
	return planned{
		button: buttons[what], back: "/users", fields: []string{"user", "what"},
		plan: func(ctx context.Context) (*admin.Plan, error) {
			user, err := access.FindUser(ctx, v.reader, name)
			if err != nil {
				return nil, err
			}
			p := v.planUser(user, what, password)
			if what != "delete" && !weblogin.Private(r) {
				p.Blocked = "A password needs HTTPS, and this page came without it."
			}
			if !apply {
				v.rightsOf(ctx, p, name, what)
			}
			return p, nil
		},
		complete: func(p *preview) {
			p.AskPassword = what != "delete"
			if apply && p.AskPassword && typedPassword == "" {
				p.Done = &page{Template: "password", Title: "The password of " + name, Nav: "access", Data: struct{ User, Password string }{name, password}}
			}
		},
	}.run(r, apply)
}

func (v *viewer) setPassword(ctx context.Context, user access.User, password string) error {
	if err := access.CheckPassword(password); err != nil {
		return wrong("Clients could not log in with this password.", err.Error())
	}
	want := user.Credentials
	if len(want) == 0 {
		want = access.DefaultCredentials()
	}
	return perhapsInPart(access.SetPassword(ctx, v.reader, user, password, want))
}

// perhapsInPart is for a change that takes several requests, of which the first may have been done.
func perhapsInPart(err error) error {
	if err == nil || forbidden(err) {
		return err
	}
	return &problem{http.StatusBadGateway, "The change is not complete: " + err.Error(), "Look at the list of the users, and repeat it."}
}

func (v *viewer) planUser(user access.User, what, password string) *admin.Plan {
	name, exists := words.Name(user.Name), len(user.Credentials) > 0
	p := &admin.Plan{Timeout: jobTimeout}
	p.OnApply(func(ctx context.Context) error { return v.setPassword(ctx, user, password) })
	const stops = "Tidemark closes the user's connections. Apache Kafka keeps those that are open."
	switch what {
	case "add":
		p.Title = "Add the user " + name
	case "password":
		p.Title = "Give " + name + " a new password"
		p.Warnings = []string{"Clients that have the old password cannot log in until they get the new one."}
	case "delete":
		p.Title = "Delete the user " + name
		p.OnApply(func(ctx context.Context) error { return perhapsInPart(access.DeleteUser(ctx, v.reader, user)) })
		p.Warnings = []string{"Nobody can log in with this password any more. " + stops}
		p.Notes = []string{"On Tidemark, the delegation tokens of this user end too. On Apache Kafka they stay until they expire."}
	}
	switch {
	case what == "add" && exists:
		p.Blocked = "There is a user of this name already."
	case what != "add" && !exists:
		p.Blocked = "There is no such user."
	case user.Name == v.user:
		p.Warnings = append(p.Warnings, "This is your own user. Your session will end.")
	}
	return p
}

// rightsOf adds the rights that go with a name. They are the name's, whoever has the password.
func (v *viewer) rightsOf(ctx context.Context, p *admin.Plan, name, what string) {
	rules, err := access.ReadRules(ctx, v.reader)
	switch {
	case errors.Is(err, kerr.SecurityDisabled):
		p.Warnings = append(p.Warnings, "The cluster has no authorizer, so every user may do everything.")
		return
	case err != nil:
		p.Warnings = append(p.Warnings, "The user's rights are not known: "+err.Error())
		return
	}
	own := slices.DeleteFunc(slices.Clone(rules.Entries), func(e acl.Entry) bool { return e.Principal != principalOf(name) })
	rows := aclRows(own)
	p.Head = []string{"Who", "Rule"}
	for _, row := range rows[:min(len(rows), perPage)] {
		p.Rows = append(p.Rows, []string{words.Name(row.Principal), row.Rule()})
	}
	switch {
	case slices.Contains(rules.SuperUsers, principalOf(name)):
		p.Warnings = append(p.Warnings, "This is the name of a super user, who may do everything. Nodes may log in with it.")
	case len(own) > 0 && what == "delete":
		p.Notes = append(p.Notes, "The name keeps its "+words.Of(len(own), "ACL")+", so a later user of this name has those rights.")
	case len(own) > 0:
		p.Notes = append(p.Notes, "The name has "+words.Of(len(own), "ACL")+".")
	case what == "add":
		p.Notes = append(p.Notes, "No ACL names this user yet, so it may do only what everybody may.")
	}
}
