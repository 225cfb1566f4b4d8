package transit

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/tidemark-io/tidemark/internal/bucket/objstore"
	"github.com/tidemark-io/tidemark/internal/bucket/tier"
	"github.com/tidemark-io/tidemark/internal/wait"
)

const (
	// minKeep is far longer than any follower waits for a pack.
	minKeep = 10 * time.Second
	// sweepsPerKeep is how often a broker looks at its own packs in the time for which it keeps one. It looks at those of
	// the others once.
	sweepsPerKeep = 10
	// orphanFactor is how much longer a pack stays if its writer does not delete it.
	orphanFactor = 6
)

// sweep deletes old packs until the service is closed.
func (s *Service) sweep() {
	for round := 1; ; round++ {
		keep := max(s.o.Keep(), minKeep)
		if wait.Sleep(s.ctx, keep/sweepsPerKeep) != nil {
			return
		}
		if s.hasWritten.Swap(false) {
			s.sweepOwn(keep)
		}
		if round%sweepsPerKeep == 0 && s.o.SweepsAll() {
			if err := s.sweepAll(orphanFactor * keep); err != nil {
				s.o.Logger.Debug("cannot delete the packs that brokers have left behind", "error", err)
			}
		}
	}
}

// sweepOwn counts its failure like any other, because packs that stay would soon cost more than they have saved.
func (s *Service) sweepOwn(keep time.Duration) {
	hasMore, err := s.deleteOlder(tier.TransitFolderOf(s.o.ClusterID, s.o.NodeID), keep)
	if hasMore || err != nil {
		s.hasWritten.Store(true)
	}
	if err != nil {
		s.fail(s.period.Load(), fmt.Errorf("cannot delete old packs: %w", err), 0)
	}
}

func (s *Service) sweepAll(keep time.Duration) error {
	transit := s.o.ClusterID + "/" + tier.TransitFolder
	ctx, cancel := context.WithTimeout(s.ctx, keep)
	defer cancel()
	entries, err := s.o.Store.List(ctx, transit)
	for _, e := range entries {
		if e.IsFolder() {
			_, failure := s.deleteOlder(transit+e.Name, keep)
			err = cmp.Or(err, failure)
		}
	}
	return err
}

// deleteOlder reports whether the folder has younger packs.
func (s *Service) deleteOlder(folder string, keep time.Duration) (hasMore bool, err error) {
	ctx, cancel := context.WithTimeout(s.ctx, keep)
	defer cancel()
	err = objstore.Retry(ctx, func() error {
		names, err := objstore.Names(ctx, s.o.Store, folder)
		var old []string
		for _, name := range names {
			if id, isPack := tier.ParseTransitID(name); isPack && id.IsOlder(keep.Milliseconds(), time.Now().UnixMilli()) {
				old = append(old, folder+name)
			} else if isPack {
				hasMore = true
			}
		}
		return cmp.Or(err, objstore.DeleteAll(ctx, s.o.Store, old))
	})
	return hasMore, err
}
