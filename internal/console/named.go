package console

import (
	"context"
	"net/http"
	"strings"
)

// namedPrefix begins the address of every page of a cluster that has a name.
const namedPrefix = "/c/"

// Label tells clusters apart.
type Label struct {
	// Name must be fit for a path and for the name of a cookie, as that of a context is.
	Name string
	// Colour is one that the style sheet knows, or "".
	Colour string
}

// Base returns what the addresses of the cluster's pages begin with: "" without a name.
func (l Label) Base() string {
	if l.Name == "" {
		return ""
	}
	return namedPrefix + l.Name
}

// Cluster is one of the clusters of Named.
type Cluster struct {
	Label
	// Options is called as for NewEmbedded, so a cluster that is away does not hold up the others.
	Options func() (Options, error)
}

// Named serves clusters that have names, each below /c/NAME/.
//
// Each has a Console of its own, so they share no client, reading, session or token of forms. The
// address alone says which cluster is meant. Nothing remembers a "present" one, which one tab of a
// browser could change under another.
type Named struct {
	labels   []Label
	consoles []*Embedded
	handler  http.Handler
}

// NewNamed returns the pages of at least one cluster. hosts are as in Options.
func NewNamed(clusters []Cluster, hosts []string) *Named {
	n, mux := &Named{}, http.NewServeMux()
	for _, c := range clusters {
		e := NewEmbedded(c.Options)
		n.labels, n.consoles = append(n.labels, c.Label), append(n.consoles, e)
		mux.Handle(c.Base()+"/", http.StripPrefix(c.Base(), n.serve(c.Label, e)))
	}
	mux.HandleFunc("/assets/", func(w http.ResponseWriter, r *http.Request) { assets(w, r, visitor{}) })
	mux.HandleFunc("/", n.choose)
	n.handler = guard(mux, hosts)
	return n
}

// ServeHTTP implements http.Handler.
func (n *Named) ServeHTTP(w http.ResponseWriter, r *http.Request) { n.handler.ServeHTTP(w, r) }

// Close stops the consoles.
func (n *Named) Close() {
	for _, e := range n.consoles {
		e.Close()
	}
}

func (n *Named) serve(l Label, e *Embedded) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r = r.WithContext(context.WithValue(r.Context(), mountKey{}, mount{l, n.labels}))
		c, err := e.open()
		if err != nil {
			away := &problem{http.StatusServiceUnavailable, "The cluster " + l.Name + " is not available.", "It could not be opened: " + err.Error() + "."}
			new(Console).show(w, r, visitor{}, page{}, away)
			return
		}
		c.ServeHTTP(w, r)
	})
}

// choose answers an address that names none of the clusters. It never passes a form on.
func (n *Named) choose(w http.ResponseWriter, r *http.Request) {
	status, next := http.StatusOK, local(r.URL.RequestURI())
	if r.Method != http.MethodGet || strings.HasPrefix(r.URL.Path, namedPrefix) {
		status, next = http.StatusNotFound, "/"
	} else if len(n.labels) == 1 {
		http.Redirect(w, r, n.labels[0].Base()+next, http.StatusSeeOther)
		return
	}
	new(Console).write(w, r, visitor{}, status, page{Template: "clusters", Title: "Clusters", Data: struct {
		Clusters []Label
		Next     string
		Unknown  bool
	}{n.labels, next, status != http.StatusOK}})
}

// mount tells a Console where its pages are served. The zero value is a console without a name.
type mount struct {
	Label
	All []Label
}

type mountKey struct{}

func mountOf(r *http.Request) mount {
	m, _ := r.Context().Value(mountKey{}).(mount)
	return m
}

// redirect sends the browser to a page of the same cluster.
func (*Console) redirect(w http.ResponseWriter, r *http.Request, path string) {
	http.Redirect(w, r, mountOf(r).Base()+path, http.StatusSeeOther)
}

// rebase makes the addresses in a tag lead to the same cluster, so that no template can forget it.
// Text cannot pass for an attribute, because the templates escape its quotes.
func rebase(tag, base string) string {
	if base == "" {
		return tag
	}
	for _, attribute := range []string{"href", "action", "formaction", "data-live", "data-next"} {
		before, rest, found := strings.Cut(tag, " "+attribute+`="`)
		if found && strings.HasPrefix(rest, "/") && !strings.HasPrefix(rest, namedPrefix) && !strings.HasPrefix(rest, "/assets/") {
			tag = before + " " + attribute + `="` + base + rest
		}
	}
	return tag
}
