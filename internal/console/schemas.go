package console

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/tidemark-io/tidemark/internal/ops/messages/payload"
)

type schemasPage struct {
	List              list[payload.Subject]
	Registry, Running bool
}

// schemas lists the subjects of the registry. It asks for the versions only of those on the page.
func (v *viewer) schemas(r *http.Request) (page, error) {
	p := page{Template: "schemas", Title: "Schemas", Nav: "topics", Data: schemasPage{}}
	if !v.decoder.HasRegistry() {
		return p, nil
	}
	names, running, err := later(v.jobs, "subjects", func(ctx context.Context, _ func([]string)) ([]string, error) { return v.decoder.SubjectNames(ctx) })
	rows := make([]payload.Subject, len(names))
	for i, name := range names {
		rows[i].Name = name
	}
	d := schemasPage{List: newList(r, rows, func(s *payload.Subject) string { return s.Name }, "name", nil), Registry: true, Running: running && names == nil}
	var shown []string
	for _, s := range d.List.Rows {
		shown = append(shown, s.Name)
	}
	if err == nil && len(shown) > 0 {
		var whole []payload.Subject
		whole, running, err = later(v.jobs, "subjects "+strings.Join(shown, "\x00"), func(ctx context.Context, _ func([]payload.Subject)) ([]payload.Subject, error) {
			return v.decoder.Subjects(ctx, shown), nil
		})
		copy(d.List.Rows, whole)
	}
	if p.Data = d; running {
		p.Refresh = refreshSoon
	}
	return p, registryProblem(err)
}

type schemaPage struct {
	payload.Subject
	// Against is the version that it is compared with, or 0.
	Against    int
	Difference []diffLine
}

// schema shows one version of a subject, or how it differs from another.
func (v *viewer) schema(r *http.Request) (page, error) {
	ctx, cancel := context.WithTimeout(r.Context(), changeTimeout)
	defer cancel()
	s, err := v.decoder.Describe(ctx, r.FormValue("name"), cmp.Or(versionIn(r, "version"), payload.Latest))
	d := schemaPage{Subject: s, Against: versionIn(r, "against")}
	if err == nil && d.Against > 0 {
		var other payload.Subject
		other, err = v.decoder.Describe(ctx, s.Name, d.Against)
		d.Difference = schemaDifference(other, s)
	}
	return page{Template: "schema", Title: s.Name, Nav: "topics", Data: d}, registryProblem(err)
}

// versionIn returns 0 if a field has no version.
func versionIn(r *http.Request, field string) int {
	n, _ := strconv.ParseUint(r.FormValue(field), 10, 31)
	return int(n)
}

func registryProblem(err error) error {
	if refused, ok := errors.AsType[*sr.ResponseError](err); ok && refused.StatusCode == http.StatusNotFound {
		return &problem{http.StatusNotFound, "The registry has no such subject or version.", "The list of schemas has those that exist."}
	}
	if err != nil {
		return &problem{http.StatusBadGateway, "The schema registry could not be read.", err.Error()}
	}
	return nil
}
