package server

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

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

func TestADiskThatIsLostAfterAnUnattendedRestoreIsReplacedFromTheCluster(t *testing.T) {
	t.Parallel()
	bucket := t.TempDir()
	old := startTiered(t, bucket, 1, pointsOnDemand...)
	old.takePoint()
	c := emptyCluster(t, bucket, 3)
	args := config.Restore{Unattended: true, Brokers: []int32{0, 1, 2}, Format: config.Format{ClusterID: "new"}}
	c.restoreAll(args)
	c.awaitVoters(0, 0, 1, 2)

	c.stop(2)
	c.disks[2] = vfs.NewMem()
	replace := config.Join{Format: args.Format, Replace: true, Waiting: func(string) {}, Losing: func(int, []string) {}}
	for _, disk := range []string{"empty", "joined"} {
		if _, err := restoreOnto(t.Context(), c.config(2), c.disks[2], args); !errors.Is(err, config.ErrRestoredAlready) {
			t.Fatalf("on a disk that is %s: %v", disk, err)
		}
		_, _, err := newServer(c.config(2), Options{fs: c.disks[2]}).join(t.Context(), replace)
		old.must(err)
	}
	c.startRegistered(2)
}

func TestARestoreDoesNotOpenTheRecordsOfASecuredClusterUnnoticed(t *testing.T) {
	t.Parallel()
	bucket := t.TempDir()
	old := startTiered(t, bucket, 1, pointsOnDemand...)
	ann := kadm.UpsertSCRAM{User: "ann", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: "pw"}
	_, err := old.admin.AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{ann})
	old.must(err)
	old.takePoint()
	c := emptyCluster(t, bucket, 1)
	restore := func(newID string, unattended bool, set ...string) (config.Restoration, error) {
		c.set = set
		return restoreOnto(t.Context(), c.config(0), vfs.NewMem(), config.Restore{Unattended: unattended, Format: config.Format{ClusterID: newID}})
	}
	if plan, err := restore("by-hand", false); err != nil || !plan.OpensData {
		t.Errorf("a restore by hand warns: %v, with the error %v", plan.OpensData, err)
	}
	if _, err := restore("open", true); !errors.Is(err, config.ErrRefused) {
		t.Errorf("an unattended restore onto open settings: %v", err)
	}
	for newID, setting := range map[string]string{"secured": withACLs, "on-purpose": "security.allow.open=true"} {
		if plan, err := restore(newID, true, setting); err != nil || plan.OpensData {
			t.Errorf("with %s, the restore warns: %v, with the error %v", setting, plan.OpensData, err)
		}
	}
}
