package console

import (
	"context"
	"crypto/rand"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/messages/payload"
	"github.com/tidemark-io/tidemark/internal/ops/watch"
)

// Options configure a Console.
type Options struct {
	// Client is connected to the cluster. The caller closes it after Run has returned.
	Client *kgo.Client
	// Registry is the client of a schema registry, or nil.
	Registry *sr.Client
	// AllowChanges lets people change the cluster.
	AllowChanges bool
	// Hosts are the names under which the pages may be opened, in addition to localhost,
	// the name of this machine and IP addresses.
	Hosts []string
	// Version is shown at the bottom of the pages.
	Version string
	Watch   watch.Options
}

// ClientOptions are options that the client should have. The pages must not wait long for a
// broker that is away.
func ClientOptions() []kgo.Opt {
	return []kgo.Opt{kgo.ClientID("tidemark-console"), kgo.RetryTimeout(10 * time.Second), kgo.MetadataMinAge(time.Second)}
}

// Console serves the pages. It implements http.Handler.
type Console struct {
	o       Options
	reader  *cluster.Reader // for what a page reads itself
	watcher *watch.Watcher
	decoder *payload.Decoder
	jobs    *jobs
	token   string // in every form; other websites cannot know it
	handler http.Handler
}

// New returns a console. Its pages have data as soon as Run runs.
func New(o Options) *Console {
	c := &Console{
		o: o, reader: cluster.New(o.Client, o.Watch.Timeout), watcher: watch.New(o.Client, o.Watch), decoder: payload.New(o.Registry),
		jobs: newJobs(), token: rand.Text(),
	}
	mux := http.NewServeMux()
	mux.Handle("GET /assets/", assets())
	for pattern, page := range map[string]func(*http.Request) (page, error){
		"GET /{$}":        c.overview,
		"GET /topics":     c.topics,
		"GET /topic":      c.topic,
		"GET /messages":   c.messages,
		"GET /groups":     c.groups,
		"GET /group":      c.group,
		"GET /why":        c.why,
		"GET /cluster":    c.cluster,
		"GET /quarantine": c.quarantine,
		"GET /compare":    c.compare,
		"GET /":           func(*http.Request) (page, error) { return page{}, errNotFound },
	} {
		mux.Handle(pattern, c.render(page))
	}
	mux.Handle("POST /change/setting", c.change("topics", c.changeSetting))
	mux.Handle("POST /change/offsets", c.change("groups", c.resetOffsets))
	mux.Handle("POST /change/quarantine", c.change("quarantine", c.sendBack))
	c.handler = guard(mux, o.Hosts)
	return c
}

// Run reads the cluster until ctx ends.
func (c *Console) Run(ctx context.Context) {
	defer c.jobs.stop()
	c.watcher.Run(ctx)
}

// ServeHTTP implements http.Handler.
func (c *Console) ServeHTTP(w http.ResponseWriter, r *http.Request) { c.handler.ServeHTTP(w, r) }

// Refreshes of the pages. Somebody who looks at messages or waits for an answer wants to see
// them at once.
const (
	refreshNormally = 3 * time.Second
	refreshSoon     = 400 * time.Millisecond
)
