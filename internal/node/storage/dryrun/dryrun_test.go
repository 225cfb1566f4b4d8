package dryrun

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// tree returns all that a file system has below dir, by relative path.
func tree(t rapid.TB, fsys vfs.FS, dir string) map[string]string {
	all := map[string]string{}
	names, err := fsys.List(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		path := filepath.Join(dir, name)
		info, err := fsys.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		if info.IsDir() {
			all[name] = "directory"
			for below, text := range tree(t, fsys, path) {
				all[name+"/"+below] = text
			}
			continue
		}
		f, err := fsys.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		data, err := io.ReadAll(io.NewSectionReader(f, 0, 1<<20))
		if err = errors.Join(err, f.Close()); err != nil || int64(len(data)) != info.Size() {
			t.Fatalf("%s has %d bytes, and Stat says %d: %v", path, len(data), info.Size(), err)
		}
		all[name] = string(data)
	}
	return all
}

// drawChange returns one operation below a directory.
func drawChange(t *rapid.T) func(fsys vfs.FS, dir string) error {
	paths := rapid.SampledFrom([]string{"x", "y", "a/x", "a/y", "b/x", "a/c/x"})
	dirs := rapid.SampledFrom([]string{"a", "b", "a/c"})
	file, otherFile := paths.Draw(t, "file"), paths.Draw(t, "other file")
	sub := dirs.Draw(t, "directory")
	at := rapid.Int64Range(0, 3*pageBytes).Draw(t, "position")
	data := bytes.Repeat([]byte{rapid.Byte().Draw(t, "byte")}, rapid.IntRange(1, 2*pageBytes).Draw(t, "length"))
	kind := rapid.SampledFrom([]string{"write", "write", "truncate", "create", "remove", "rename", "mkdir", "mkdir", "rmdir", "remove all", "move"}).Draw(t, "kind")
	return func(fsys vfs.FS, dir string) error {
		in := func(name string) string { return filepath.Join(dir, name) }
		switch kind {
		case "remove":
			return fsys.Remove(in(file))
		case "rename":
			return fsys.Rename(in(file), in(otherFile))
		case "mkdir":
			return fsys.MkdirAll(in(sub))
		case "rmdir":
			return fsys.Remove(in(sub))
		case "remove all":
			return fsys.RemoveAll(in(sub))
		case "move":
			return fsys.Rename(in("a"), in("b"))
		case "create":
			f, err := fsys.Create(in(file))
			if err != nil {
				return err
			}
			return f.Close()
		}
		f, err := fsys.OpenReadWrite(in(file), kind == "write")
		if err != nil {
			return err
		}
		if kind == "write" {
			_, err = f.WriteAt(data, at)
		} else {
			err = f.Truncate(at)
		}
		return errors.Join(err, f.Close())
	}
}

func TestADryRunSeesWhatARealRunWouldAndChangesNothing(t *testing.T) {
	parent := t.TempDir()
	rapid.Check(t, func(t *rapid.T) {
		changed, _ := os.MkdirTemp(parent, "")
		kept, _ := os.MkdirTemp(parent, "")
		for range 10 {
			change := drawChange(t)
			_, _ = change(vfs.OS(), changed), change(vfs.OS(), kept) // both fail alike
		}
		before := tree(t, vfs.OS(), kept)
		dry := New()
		for range 15 {
			change := drawChange(t)
			if want, got := change(vfs.OS(), changed), change(dry, kept); (want == nil) != (got == nil) {
				t.Fatalf("the disk answers %v, and the dry run %v", want, got)
			}
		}
		if diff := cmp.Diff(tree(t, vfs.OS(), changed), tree(t, dry, kept)); diff != "" {
			t.Fatalf("the dry run differs from the disk:\n%s", diff)
		}
		if diff := cmp.Diff(before, tree(t, vfs.OS(), kept)); diff != "" {
			t.Fatalf("the dry run has changed the disk:\n%s", diff)
		}
	})
}

func TestTheLockOfAnotherIsSeenAndNotTaken(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, ".lock")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	first := New()
	if _, err := first.Lock(path); err != nil || len(first.InUse()) > 0 {
		t.Fatalf("a free lock: %v, in use: %v", err, first.InUse())
	}
	if _, err := first.Lock(path); !errors.Is(err, vfs.ErrLocked) {
		t.Errorf("a second lock of the same dry run: %v", err)
	}
	held, err := vfs.OS().Lock(path)
	if err != nil {
		t.Fatalf("the dry run keeps a real start out: %v", err)
	}
	defer held.Close()
	second := New()
	if _, err := second.Lock(path); err != nil || !slices.Equal(second.InUse(), []string{dir}) {
		t.Errorf("a held lock: %v, in use: %v", err, second.InUse())
	}
}

func TestWritesEndAtTheLimit(t *testing.T) {
	dry := New()
	dry.changedBytes = MaxChangedBytes - pageBytes
	f, err := dry.Create(filepath.Join(t.TempDir(), "x"))
	if err != nil {
		t.Fatal(err)
	}
	if n, err := f.WriteAt(make([]byte, 2*pageBytes), 0); n != pageBytes || err == nil || !dry.Overflowed() {
		t.Errorf("wrote %d bytes: %v", n, err)
	}
}
