package vfs_test

import (
	"errors"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// Reserving takes blocks from the disk, and Unreserve frees them.
func TestReservedBlocks(t *testing.T) {
	name := filepath.Join(t.TempDir(), "f")
	f, err := vfs.OS().Create(name)
	must(t, err)
	defer f.Close()
	_, err = f.WriteAt([]byte("abc"), 0)
	must(t, err)
	blocks := func() int64 {
		st, err := vfs.OS().Stat(name)
		must(t, err)
		return st.Sys().(*syscall.Stat_t).Blocks * 512
	}
	err = f.Reserve(3, 1<<20)
	if unsupported := errors.Is(err, errors.ErrUnsupported); !unsupported {
		must(t, err)
		if n := blocks(); n < 1<<20 {
			t.Errorf("%d bytes of blocks after reserving a MiB", n)
		}
	}
	must(t, f.Unreserve())
	if n := blocks(); n > 64<<10 {
		t.Errorf("%d bytes of blocks after giving it back", n)
	}
}

// A child process has a copy of each descriptor from its fork until its exec.
func TestCloseUnlocksWhileACopyOfTheDescriptorIsOpen(t *testing.T) {
	name := filepath.Join(t.TempDir(), ".lock")
	lock, err := vfs.OS().Lock(name)
	must(t, err)
	copied, err := syscall.Dup(int(lock.(interface{ Fd() uintptr }).Fd()))
	must(t, err)
	must(t, lock.Close())
	lock, err = vfs.OS().Lock(name)
	must(t, errors.Join(err, syscall.Close(copied)))
	must(t, lock.Close())
}

func TestTakesNoSpace(t *testing.T) {
	name := filepath.Join(t.TempDir(), "f")
	f, err := vfs.OS().Create(name)
	must(t, err)
	defer f.Close()
	reserved := f.Reserve(0, 1<<20) == nil
	for _, want := range []bool{!reserved, true} {
		info, err := vfs.OS().Stat(name)
		must(t, err)
		if got := vfs.TakesNoSpace(info); got != want {
			t.Errorf("got %t for %+v", got, info.Sys())
		}
		must(t, f.Unreserve())
	}
}
