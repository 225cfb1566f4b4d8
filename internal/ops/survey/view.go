package survey

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
)

// View is the judged state of one group, ready to be shown or encoded.
type View struct {
	Group   string          `json:"group"`
	State   string          `json:"state,omitempty"`
	Members boundary.Offset `json:"members"`
	AtMs    int64           `json:"at_ms"`
	Error   string          `json:"error,omitempty"`
	Lines   []line.Line     `json:"lines"`

	// Err is the error behind Error, nil if the group was read.
	Err error `json:"-"`
}

// maxAtOnce bounds how many groups are read at the same time.
const maxAtOnce = 8

// ReadAll reads groups and judges their lines. If a group cannot be read, its view
// contains the error.
func (s *Surveyor) ReadAll(ctx context.Context, names []string, o line.Options) []View {
	return s.ReadEach(ctx, names, o, nil)
}

// ReadEach is like ReadAll. It also calls done, unless that is nil, after each group with
// the number of groups that were read so far.
func (s *Surveyor) ReadEach(ctx context.Context, names []string, o line.Options, done func(n int)) []View {
	views := make([]View, len(names))
	var work errgroup.Group
	work.SetLimit(maxAtOnce)
	var mu sync.Mutex
	read := 0
	for i, name := range names {
		work.Go(func() error {
			views[i] = s.view(ctx, name, o)
			if done != nil {
				mu.Lock()
				defer mu.Unlock()
				read++
				done(read)
			}
			return nil
		})
	}
	_ = work.Wait() // the errors are in the views
	return views
}

func (s *Surveyor) view(ctx context.Context, name string, o line.Options) View {
	if s.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, s.timeout)
		defer cancel()
	}
	g, err := s.Read(ctx, name)
	if err != nil {
		return View{Group: name, Error: err.Error(), AtMs: time.Now().UnixMilli(), Err: err}
	}
	return View{Group: name, State: g.State, Members: g.Members, Lines: s.Judge(ctx, &g, o), AtMs: g.At.UnixMilli()}
}
