package vfs

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func TestFilesWithKeysArePrivateFromTheirCreation(t *testing.T) {
	root := t.TempDir()
	for _, name := range []string{"bootstrap.checkpoint.part", "__cluster_metadata-0/0.log", "__cluster_metadata-0.1-stray/0.log"} {
		path := filepath.Join(root, name)
		if err := OS().MkdirAll(filepath.Dir(path)); err != nil {
			t.Fatal(err)
		}
		f, err := OS().Create(path)
		if err != nil {
			t.Fatal(err)
		}
		f.Close()
	}
	err := filepath.Walk(root, func(path string, info fs.FileInfo, err error) error {
		if err == nil && path != root && info.Mode()&0o077 != 0 {
			t.Errorf("%s has mode %v", path, info.Mode())
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if mode := os.FileMode(fileMode("/data/orders-0/leader-epoch-checkpoint")); mode != 0o644 {
		t.Errorf("a file of a topic gets mode %v", mode)
	}
}
