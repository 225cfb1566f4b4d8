package replica

import (
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

func eventually(t testing.TB, what string, holds func() bool) {
	t.Helper()
	for end := time.Now().Add(2 * time.Minute); !holds(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("waited in vain for " + what)
		}
	}
}

// twoDirs returns a broker with one record in /a, and its move to /b begun.
func twoDirs(t *testing.T, fs vfs.FS, rates config.MovesConfig) *rig {
	r := newRig(t, fs, "/a", "/b")
	r.opts.Moves = rates
	r.start().topic("t", topicID(1), 1, 0)
	r.mustProduce(-1, first, batchOf(t, 1, number(0)))
	r.moveTo("/b")
	return r
}

func (r *rig) moveTo(path string) {
	r.t.Helper()
	if err := r.m.MoveToDir(first.TopicPartition(), path); err != nil {
		r.t.Fatal(err)
	}
}

// places returns where DescribeLogDirs has the logs.
func (r *rig) places() string {
	var out []string
	for _, d := range r.m.DescribeLogDirs(nil) {
		for _, l := range d.Logs {
			out = append(out, d.Path+map[bool]string{true: " (future)"}[l.Future])
		}
	}
	return strings.Join(out, ", ")
}

// confirm plays the controller, once the broker reports the replica in a directory.
func (r *rig) confirm(dir types.UUID) {
	r.t.Helper()
	eventually(r.t, "the report", func() bool { return slices.ContainsFunc(r.m.Reports(), func(r Report) bool { return r.Dir == dir }) })
	c := recordschema.NewPartitionChange()
	c.TopicID, c.Directories = topicID(1), []types.UUID{dir}
	r.apply(c)
}

func TestKIP113_LeaderMovesBackAndForthUnderLoad(t *testing.T) {
	r := twoDirs(t, vfs.NewMem(), config.MovesConfig{})
	defer r.stop(true)
	stop, written := make(chan struct{}), make(chan int)
	go func() {
		for n := 1; ; n++ {
			if res := r.produce(-1, first, idempotentBatch(t, 5, 0, int32(n-1), number(n))); res.Err != nil {
				t.Errorf("record %d: %v", n, res.Err)
			}
			select {
			case <-stop:
				written <- n + 1
				return
			default:
			}
		}
	}()
	if got := r.places(); got != "/a, /b (future)" {
		t.Errorf("before the controller agrees: %s", got)
	}
	for _, i := range []int{1, 0, 1} {
		dir := r.set.Dirs[i]
		r.moveTo(dir.Path)
		r.confirm(dir.ID)
		eventually(t, "the switch", func() bool { return r.places() == dir.Path })
	}
	close(stop)
	n := <-written
	got := r.readAll(first)
	for i := range max(n, len(got)) {
		if i >= min(n, len(got)) || got[i] != number(i) {
			t.Fatalf("%d records of %d, and number %d is wrong", len(got), n, i)
		}
	}
}

func TestKIP113_MoveObeysItsThrottleSurvivesARestartAndCanBeCancelled(t *testing.T) {
	r := twoDirs(t, vfs.NewMem(), config.MovesConfig{DirRate: new(int64(0))})
	r.stop(true)
	r.start().replayAll()
	defer r.stop(true)
	r.m.ResumeMoves()
	if dirs := r.m.DescribeLogDirs(nil); r.places() != "/a, /b (future)" || dirs[1].Logs[0].OffsetLag != 1 || r.logs.LostRecords().Any() {
		t.Fatalf("after a restart: %+v", dirs)
	}
	r.m.SetMoveRates(config.MovesConfig{DirRate: new(int64(1 << 20))})
	eventually(t, "the copy", func() bool { return r.m.DescribeLogDirs(nil)[1].Logs[0].OffsetLag == 0 })
	if r.moveTo("/a"); r.places() != "/a" {
		t.Errorf("after cancelling: %s", r.places())
	}
	r.moveTo("/b")
	if r.apply(&recordschema.RemoveTopicRecord{TopicID: topicID(1)}); r.places() != "" {
		t.Errorf("after the deletion of the topic: %s", r.places())
	}
}

func TestKIP113_WrongRequestsChangeNothing(t *testing.T) {
	r := twoDirs(t, vfs.NewMem(), config.MovesConfig{})
	defer r.stop(true)
	r.moveTo("/a/")
	cfg := config.Defaults()
	cfg.Log.CordonedDirs = []string{"*"}
	r.logs.Reconfigure(cfg.Log, cfg.Cleaner, config.DefaultTopicConfig())
	for path, want := range map[string]kerrors.Code{"/a": kerrors.None, "/b": kerrors.InvalidReplicaAssignment, "b": kerrors.LogDirNotFound} {
		if got := kerrors.CodeOf(r.m.MoveToDir(first.TopicPartition(), path)); got != want || r.places() != "/a" {
			t.Errorf("to %s: %v, want %v; now in %s", path, got, want, r.places())
		}
	}
}

func TestKIP113_TargetThatIsFullDelaysAndOneThatFailsEndsTheMove(t *testing.T) {
	disk := errfs.NoSpace()
	r := twoDirs(t, errfs.Wrap(vfs.NewMem(), errfs.Hooks{Before: disk.Before}), config.MovesConfig{DirRate: new(int64(0))})
	defer r.stop(false)
	refused := make(chan struct{}, 1)
	writesToB := func(op errfs.Op) bool {
		hit := op.Kind == errfs.Write && strings.HasPrefix(op.Path, "/b/t-0")
		if hit {
			signal(refused)
		}
		return hit
	}
	disk.On(syscall.ENOSPC, writesToB)
	r.m.SetMoveRates(config.MovesConfig{})
	<-refused
	<-refused // it tries again
	disk.On(syscall.EIO, writesToB)
	eventually(t, "the end of the move", func() bool { return r.places() == "/a" })
	r.mustProduce(-1, first, batchOf(t, 1, number(1)))
}

// The metadata names the new directory, the broker crashes before the switch, and the old disk is not there.
func TestKIP113_NoEmptyLogTakesThePlaceOfOneThatWasMoving(t *testing.T) {
	mem := vfs.NewMem()
	r := twoDirs(t, mem, config.MovesConfig{DirRate: new(int64(0))})
	c := recordschema.NewPartitionChange()
	c.TopicID, c.Directories = topicID(1), []types.UUID{r.set.Dirs[1].ID}
	r.apply(c)
	r.stop(false)
	r.dirs, r.opts.FailedDirs = []string{"/b"}, []string{"/a"}
	r.start().replayAll()
	res, reports := r.produce(-1, first, batchOf(t, 1, "x")), r.m.Reports()
	if kerrors.CodeOf(res.Err) != kerrors.KafkaStorageError || len(reports) != 1 || reports[0].Dir != types.LostDir {
		t.Errorf("a producer gets %v, and the controller %+v", res.Err, reports)
	}
	r.stop(false)
	r.dirs, r.opts.FailedDirs = []string{"/a", "/b"}, nil
	r.start().replayAll()
	defer r.stop(false)
	if got := r.readAll(first); len(got) != 1 {
		t.Errorf("with the disk back: %q", got)
	}
}

// Without the copy, a start that lacks the old disk would make an empty log where the controller expects a complete one.
func TestKIP113_CopyStaysWhileTheControllerHasTheReplicaThere(t *testing.T) {
	r := twoDirs(t, vfs.NewMem(), config.MovesConfig{DirRate: new(int64(0))})
	defer r.stop(true)
	c := recordschema.NewPartitionChange()
	c.TopicID, c.Directories = topicID(1), []types.UUID{r.set.Dirs[1].ID}
	r.apply(c)
	if err := r.m.MoveToDir(first.TopicPartition(), "/a"); kerrors.CodeOf(err) != kerrors.ReplicaNotAvailable || r.places() != "/a, /b (future)" {
		t.Fatalf("a cancellation gives %v, and leaves %s", err, r.places())
	}
	r.confirm(r.set.Dirs[0].ID)
	if r.moveTo("/a"); r.places() != "/a" {
		t.Errorf("after the controller has agreed: %s", r.places())
	}
}
