package server

import (
	"errors"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

func TestAnUnattendedRestoreWaitsForThePlanAndRunsOnlyOnce(t *testing.T) {
	t.Parallel()
	bucket := t.TempDir()
	old := startTiered(t, bucket, 1, pointsOnDemand...)
	old.takePoint()
	c := emptyCluster(t, bucket, 2)
	args := config.Restore{Unattended: true, Format: config.Format{ClusterID: "new"}}
	restore := func(id int, disk vfs.FS, args config.Restore) error {
		_, err := restoreOnto(t.Context(), c.config(id), disk, args)
		return err
	}

	early := args
	early.Setback = func(error) { old.must(restore(0, c.disks[0], args)) }
	old.must(restore(1, c.disks[1], early))
	c.start(0, 1)
	for _, id := range []int{1, 0} {
		c.stop(id)
		if err := restore(id, c.disks[id], args); !errors.Is(err, config.ErrRestoredAlready) {
			t.Errorf("node %d: %v", id, err)
		}
	}

	founded := vfs.NewMem()
	_, err := newServer(c.config(0), Options{fs: founded}).format(config.Format{ClusterID: "new", Standalone: true})
	old.must(err)
	if err := restore(0, founded, args); !errors.Is(err, config.ErrRefused) {
		t.Errorf("an empty cluster with the new id passes for the restored one: %v", err)
	}

	for _, join := range []struct {
		disk           vfs.FS
		stored, passes bool
	}{{c.disks[0], true, true}, {c.disks[0], false, false}, {founded, true, false}} {
		oldID := config.Join{Format: config.Format{ClusterID: testClusterID}, IDIsStored: join.stored}
		if _, _, err := newServer(c.config(0), Options{fs: join.disk}).join(t.Context(), oldID); (err == nil) != join.passes {
			t.Errorf("a join with the old id, stored: %v, restored: %v: %v", join.stored, join.disk != founded, err)
		}
	}
}
