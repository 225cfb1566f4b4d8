package console

import (
	"context"
	"net/http"
	"net/url"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/ops/admin"
	"github.com/tidemark-io/tidemark/internal/ops/messages/payload"
	"github.com/tidemark-io/tidemark/internal/ops/subjects"
)

var (
	errNoRegistry     = &problem{http.StatusNotFound, "This console knows no schema registry.", "The list of schemas tells how to name one."}
	errSchemaTooLarge = &problem{http.StatusRequestEntityTooLarge, "The schema is too large for a form.", `Use "tidemark schema register".`}
)

// schemaForm shows the form for a schema. For a subject that exists, it begins with the newest version.
func (v *viewer) schemaForm(r *http.Request) (page, error) {
	if !v.decoder.HasRegistry() {
		return page{}, errNoRegistry
	}
	p := page{Template: "newschema", Title: "Register a schema", Nav: "topics", Data: payload.Subject{}}
	if r.FormValue("name") == "" {
		return p, nil
	}
	ctx, cancel := context.WithTimeout(r.Context(), changeTimeout)
	defer cancel()
	newest, err := v.decoder.Describe(ctx, r.FormValue("name"), payload.Latest)
	p.Data = newest
	return p, registryProblem(err)
}

// subjectOfForm returns the subject that the form names. A subject with characters that a browser would obey, such as
// a direction mark, is shown with escapes, and comes back encoded as in a URL.
func subjectOfForm(r *http.Request) string {
	if subject, err := url.QueryUnescape(r.PostFormValue("encoded_subject")); err == nil && subject != "" {
		return subject
	}
	return strings.TrimSpace(r.PostFormValue("subject"))
}

func (c *Console) registerSchema(v *viewer, r *http.Request, apply bool) (preview, error) {
	if !v.decoder.HasRegistry() {
		return preview{}, errNoRegistry
	}
	// Unless the registry gets the visitor's own credentials, it cannot tell who may register.
	if c.o.Login != nil && c.o.Login.Registry != RegistryAsUser {
		if err := v.need(r.Context(), kmsg.ACLOperationAlter); err != nil {
			return preview{}, err
		}
	}
	s := admin.Subject{Registry: v.decoder.Client(), Name: subjectOfForm(r)}
	draft := subjects.Draft{Type: r.PostFormValue("type"), Text: r.PostFormValue("schema")}
	for line := range strings.Lines(r.PostFormValue("references")) {
		if strings.TrimSpace(line) != "" {
			draft.References = append(draft.References, strings.TrimSpace(line))
		}
	}
	return planned{
		button: "Register it", back: "/schemas", next: link("/schema", "name", s.Name),
		fields: []string{"subject", "encoded_subject", "type", "schema", "references"},
		plan: func(ctx context.Context) (*admin.Plan, error) {
			return admin.PlanRegister(ctx, v.reader, s, draft, v.masks)
		},
	}.run(r, apply)
}
