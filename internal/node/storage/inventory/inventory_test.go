package inventory

import (
	"crypto/rand"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// The rules are tested with real logs, in package log, and on whole nodes, in package server.

func TestANameThatIsNotOursIsNoDamage(t *testing.T) {
	dir, err := logdir.Open(logdir.Options{FS: vfs.OS(), Paths: []string{t.TempDir()}, Format: true, Random: rand.Reader})
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	err = errors.Join(
		os.Mkdir(dir.Join("orders-0"), 0o700), os.Mkdir(dir.Join("orders-0.bak"), 0o700), os.Mkdir(dir.Join("lost+found"), 0),
		os.WriteFile(dir.Join("notes-1"), nil, 0o600), os.Symlink(t.TempDir(), dir.Join("linked-0")),
	)
	for _, name := range []string{"latest-backup", "backup-2025", "orders-1.1f-stray", "orders-1.1f-delete", "orders-1.1f-future"} {
		err = errors.Join(err, os.Symlink(filepath.Join(dir.Path, "gone"), dir.Join(name)))
	}
	err = errors.Join(err, os.Symlink("loop-1", dir.Join("loop-1")), os.Symlink("notes-1/below", dir.Join("through-a-file-1")))
	if err != nil {
		t.Fatal(err)
	}

	logger := slog.New(slog.DiscardHandler)
	marker := NewLossMarker(vfs.OS(), dir, logger)
	inv, err := Take(vfs.OS(), dir, marker, logger)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(Compare([]*Inventory{inv}, true), inv.Prepare()); err != nil {
		t.Fatal(err)
	}
	var found []string
	for _, l := range inv.SortedLogs() {
		found = append(found, l.Partition.String())
	}
	if diff := cmp.Diff([]string{"linked-0", "orders-0"}, found); diff != "" || marker.loss.Any() || len(inv.Strays)+len(inv.Deleted)+len(inv.Futures) > 0 {
		t.Errorf("%s\n%+v", diff, inv)
	}
}

func TestTheLossOfADirectoryGolden(t *testing.T) {
	id := types.UUID{7}
	for golden, loss := range map[string]Loss{
		"this directory\n0\n0\n":        {Directories: []types.UUID{id}},
		"this directory\n0\n1\nt 2 0\n": {Directories: []types.UUID{id}, Partitions: map[types.TopicPartition]bool{{Topic: "t", Partition: 2}: true}},
	} {
		if got := string(encodeLoss(loss)); got != golden {
			t.Errorf("got %q, want %q", got, golden)
		}
		if diff := cmp.Diff(loss, decodeLoss([]byte(golden), id)); diff != "" {
			t.Error(diff)
		}
		if _, err := checkpoint.DecodeOffsets([]byte(golden)); err == nil {
			t.Errorf("an older release would take %q for the whole list", golden)
		}
	}
}

func TestTooManyLossesCountForAllPartitions(t *testing.T) {
	many := Loss{Directories: []types.UUID{{7}}}
	for p := range int32(MaxNamedLosses + 2) {
		many.add(types.TopicPartition{Topic: "t", Partition: p})
	}
	if diff := cmp.Diff(Loss{Anywhere: true}, many); diff != "" {
		t.Error(diff)
	}
}

// FuzzDecodeLoss: whatever the file has, it means a loss.
func FuzzDecodeLoss(f *testing.F) {
	for _, seed := range []string{"", "0\n1\nt 0 0\n", "this directory\n0\n0\n", "this directory\n", "this directory\r\n0\r\n0\r\n"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if loss := decodeLoss(data, types.UUID{7}); !loss.Any() {
			t.Errorf("%q means no loss", data)
		}
	})
}
