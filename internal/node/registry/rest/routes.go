package rest

import (
	"net/url"
	"strings"

	"github.com/tidemark-io/tidemark/internal/node/registry"
)

// route is a method and a path. A part of the path in capitals is a placeholder.
type route struct {
	method, path string
	handle       func(*request) error
}

// routes has every route of the API. Each may also begin with /contexts/CONTEXT.
var routes = []route{
	{"GET", "/schemas/ids/ID", (*request).schemaByID},
	{"GET", "/schemas/ids/ID/schema", (*request).textByID},
	{"GET", "/schemas/ids/ID/subjects", (*request).subjectsByID},
	{"GET", "/schemas/ids/ID/versions", (*request).versionsByID},
	{"GET", "/schemas/guids/GUID", (*request).schemaByGUID},
	{"GET", "/schemas/guids/GUID/ids", (*request).idsByGUID},
	{"GET", "/schemas/types", (*request).types},
	{"GET", "/schemas", (*request).allSchemas},

	{"GET", "/subjects", (*request).subjects},
	{"POST", "/subjects/SUBJECT", (*request).lookUp},
	{"DELETE", "/subjects/SUBJECT", (*request).deleteSubject},
	{"GET", "/subjects/SUBJECT/metadata", (*request).latestWithMetadata},
	{"GET", "/subjects/SUBJECT/versions", (*request).versions},
	{"POST", "/subjects/SUBJECT/versions", (*request).register},
	{"GET", "/subjects/SUBJECT/versions/VERSION", (*request).schemaByVersion},
	{"DELETE", "/subjects/SUBJECT/versions/VERSION", (*request).deleteVersion},
	{"GET", "/subjects/SUBJECT/versions/VERSION/schema", (*request).textByVersion},
	{"GET", "/subjects/SUBJECT/versions/VERSION/referencedby", (*request).referrers},

	{"POST", "/compatibility/subjects/SUBJECT/versions", (*request).testCompatibility},
	{"POST", "/compatibility/subjects/SUBJECT/versions/VERSION", (*request).testCompatibility},

	{"GET", "/config", (*request).config},
	{"PUT", "/config", (*request).setConfig},
	{"DELETE", "/config", (*request).deleteConfig},
	{"GET", "/config/SUBJECT", (*request).config},
	{"PUT", "/config/SUBJECT", (*request).setConfig},
	{"DELETE", "/config/SUBJECT", (*request).deleteConfig},
	{"GET", "/mode", (*request).mode},
	{"PUT", "/mode", (*request).setMode},
	{"DELETE", "/mode", (*request).deleteMode},
	{"GET", "/mode/SUBJECT", (*request).mode},
	{"PUT", "/mode/SUBJECT", (*request).setMode},
	{"DELETE", "/mode/SUBJECT", (*request).deleteMode},

	{"GET", "/contexts", (*request).contexts},
	{"DELETE", "/contexts/CONTEXT", (*request).deleteContext},
	{"GET", "/v1/metadata/id", (*request).clusterID},
	{"GET", "/v1/metadata/version", (*request).serverVersion},
	{"GET", "/", (*request).root},
}

// Routes returns every route as "METHOD PATH", so that a test can prove that it covers them all.
func Routes() (all []string) {
	for _, r := range routes {
		all = append(all, r.method+" "+r.path)
	}
	return all
}

// find returns the route of a request, and notes its context and its arguments. The path is still escaped, because
// a subject may contain a slash.
func (q *request) find(method, path string) (*route, error) {
	parts := strings.Split(strings.Trim(path, "/"), "/")
	for i, part := range parts {
		parts[i], _ = url.PathUnescape(part) // net/http has checked it
	}
	if len(parts) > 2 && parts[0] == "contexts" {
		q.context = contextNamed(parts[1])
		parts = parts[2:]
	}
	if method == "HEAD" {
		method = "GET"
	}
	var allowed []string
	for i := range routes {
		r := &routes[i]
		args, ok := r.match(parts)
		switch {
		case !ok:
		case r.method == method:
			q.args = args
			return r, nil
		default:
			allowed = append(allowed, r.method)
		}
	}
	if len(allowed) == 0 {
		return nil, registry.Refuse(registry.NoSuchPath, "HTTP 404 Not Found")
	}
	q.out.Header().Set("Allow", strings.Join(allowed, ", "))
	return nil, registry.Refuse(registry.MethodNotAllowed, "HTTP 405 Method Not Allowed")
}

func (r *route) match(parts []string) (args []string, ok bool) {
	if strings.Count(r.path, "/") != len(parts) {
		return nil, false
	}
	i := 0
	for want := range strings.SplitSeq(r.path[1:], "/") {
		placeholder := want != "" && want[0] >= 'A' && want[0] <= 'Z'
		switch {
		case placeholder && parts[i] != "":
			args = append(args, parts[i])
		case want != parts[i]:
			return nil, false
		}
		i++
	}
	return args, true
}

// contextNamed returns the context that a path names as C, .C or :.C:.
func contextNamed(part string) string { return "." + strings.TrimPrefix(strings.Trim(part, ":"), ".") }
