package registryservice

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/registry"
)

// The topic can lose schemas: by an unclean election, a damaged disk, an old backup, or its deletion. Records in other
// topics still name their ids, and would be decoded with the wrong schema if an id were given again. So the metadata
// log has the highest id of each context too. A change is confirmed only when its id is stored there, and a reading of
// the topic keeps those ids taken.

// ErrIDsNotKept is the error of Options.StoreIDs if the controller cannot store the ids, however often it is asked.
var ErrIDsNotKept = errors.New("the controller does not keep the highest schema ids")

// notKeptPause is how long a broker then works without asking again. An upgrade of the controller cures the cause.
const notKeptPause = time.Minute

// storeIDs makes sure that the metadata log has at least the given ids, by context.
func (s *Service) storeIDs(ctx context.Context, highest map[string]int32) error {
	stored := s.opts.Image().Configs.HighestSchemaIDs()
	missing := maps.Clone(highest)
	maps.DeleteFunc(missing, func(context string, id int32) bool { return id <= stored[context] })
	if len(missing) == 0 || time.Now().UnixMilli() < s.storeIDsAfterMs.Load() {
		return nil
	}
	err := s.opts.StoreIDs(ctx, missing)
	if !errors.Is(err, ErrIDsNotKept) {
		return err
	}
	if s.storeIDsAfterMs.Swap(time.Now().Add(notKeptPause).UnixMilli()) == 0 {
		s.opts.Logger.Warn("an id may be given again if the schema registry loses its topic", "reason", err)
	}
	return nil
}

// storeIDsSoon stores the ids that no change of this broker has stored: those from before an upgrade, those of another
// registry, and those of a broker that has died before it could answer. Reading must not wait for the controller, so
// it returns at once, and the next round tries again after a failure.
func (s *Service) storeIDsSoon(state *registry.State) {
	if s.storingIDs.Swap(true) {
		return
	}
	s.background.Go(func() {
		defer s.storingIDs.Store(false)
		ctx, cancel := context.WithTimeout(s.running, readTimeout)
		defer cancel()
		_ = s.storeIDs(ctx, state.HighestIDs())
	})
}
