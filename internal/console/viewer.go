package console

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/messages/payload"
	"github.com/tidemark-io/tidemark/internal/ops/watch"
)

// viewer is the cluster as one principal sees it. It holds all that was read with that principal's
// client: the snapshot, the results of jobs, and the schemas. The pages are its methods, so a page
// has no way to what was read for somebody else.
type viewer struct {
	// user is the name with which the principal has logged in by password, or "".
	user    string
	client  *kgo.Client
	timeout time.Duration
	reader  *cluster.Reader // for what a page reads itself
	watcher *watch.Watcher
	decoder *payload.Decoder
	jobs    *jobs
}

func newViewer(client *kgo.Client, registry *sr.Client, o watch.Options) *viewer {
	return &viewer{
		client: client, timeout: o.Timeout, reader: cluster.New(client, o.Timeout), watcher: watch.New(client, o),
		decoder: payload.New(registry), jobs: newJobs(),
	}
}

// run reads the cluster until ctx ends.
func (v *viewer) run(ctx context.Context) {
	defer v.jobs.stop()
	v.watcher.Run(ctx)
}
