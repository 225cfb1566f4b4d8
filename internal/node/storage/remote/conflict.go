package remote

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/tidemark-io/tidemark/internal/extension/tiering"
	"github.com/tidemark-io/tidemark/internal/node/config"
)

// This file keeps a cluster away from a folder in which it has met another history. The signs of that do not last: the
// leader epoch rises above the other cluster's, and retention removes the batch that differed. So the leader that sees
// them writes the topic's id into the setting remote.log.conflicts, and only a person takes it out.

// conflictState is what a writer knows of a conflict.
type conflictState struct {
	// found is the error of rule 4 that this leader has met. It lasts for the epoch, also if no controller stores it.
	found error
	// confirmed is set once the controller has said that the finder still leads. A leader that was replaced meets a
	// higher epoch and other records too.
	confirmed bool
	// listed is set while the setting has the topic's id.
	listed bool
}

func isConflict(err error) bool { return errors.Is(err, errFenced) || errors.Is(err, errDisagrees) }

// listedConflict returns an error if remote.log.conflicts names id.
func (s *Service) listedConflict(id string) error {
	for _, entry := range s.Config().Conflicts {
		listedID, cause, _ := strings.Cut(entry, "/")
		if listedID != id {
			continue
		}
		kind := errDisagrees
		if cause == string(tiering.Fenced) {
			kind = errFenced
		}
		return fmt.Errorf("%w, as an earlier leader has noted in %s; %s", kind, config.ConflictsSetting, wayOut)
	}
	return nil
}

// knownConflict returns the error that keeps this leader away from the bucket, or nil.
func (w *writer) knownConflict() error {
	c := &w.conflict
	listed := w.p.s.listedConflict(w.p.id)
	if c.listed && listed == nil { // a person has acted, so the bucket is judged anew
		*c = conflictState{}
		if w.pending == nil {
			w.base = nil
			w.claimed = false
		}
	}
	c.listed = listed != nil
	if c.found != nil {
		return c.found
	}
	return listed
}

// recordConflict stores a conflict in the metadata, unless that has been done. It returns why it could not.
func (w *writer) recordConflict(ctx context.Context, found error) error {
	c := &w.conflict
	if c.listed {
		return nil
	}
	c.found = found
	metadata := w.p.s.metadata
	if !c.confirmed {
		epoch, err := metadata.LeaderEpoch(ctx, w.p.tp)
		if err != nil || epoch != w.epoch {
			return err
		}
		c.confirmed = true
	}
	if err := metadata.AddConflict(ctx, w.p.id+"/"+string(causeOf(found))); err != nil {
		return err
	}
	c.listed = w.p.s.listedConflict(w.p.id) != nil
	return nil
}

// recoverApart is recover for a leader that must not write to the bucket. It serves unless the bucket has records that
// its log should have: beginning again after those would take on the other history, and serving would use their
// offsets again.
func (w *writer) recoverApart(ctx context.Context, r Replica) (serves bool, err error) {
	seen, err := w.p.look(ctx)
	if err != nil {
		return false, err
	}
	state, err := compare(r.Log, seen.Manifest)
	if err != nil || seen.Wins(state) && !wentOnApart(r.Log, state, seen.Manifest) {
		return false, err
	}
	err = w.p.host.Recovered(w.epoch, nil)
	return err == nil, local(err)
}
