package vfs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// The metadata log and its snapshots hold the keys of users, delegation tokens and the passwords among the
// settings. Only their owner may read them. The rule goes by the name, so that it holds from a file's first byte
// on, whoever writes it: format, a replica, a repair or an adoption.

// isMetadataDir reports whether path is the directory of the metadata log, or a copy that was set aside.
func isMetadataDir(path string) bool {
	return strings.HasPrefix(filepath.Base(path), "__cluster_metadata-0")
}

// isSnapshot reports whether path is a snapshot of the metadata, such as bootstrap.checkpoint, or will become one.
func isSnapshot(path string) bool {
	return strings.HasSuffix(strings.TrimSuffix(path, ".part"), ".checkpoint")
}

func fileMode(path string) uint32 {
	if isSnapshot(path) || isMetadataDir(filepath.Dir(path)) {
		return 0o600
	}
	return 0o644
}

func makeDirs(dir string) error {
	if !isMetadataDir(dir) {
		return os.MkdirAll(dir, 0o755)
	}
	if err := os.MkdirAll(filepath.Dir(filepath.Clean(dir)), 0o755); err != nil {
		return err
	}
	return os.MkdirAll(dir, 0o700)
}

// ProtectMetadata takes from group and others all rights on the metadata in a data directory. Apache Kafka, an
// older release or a restore may have left it open.
func ProtectMetadata(fsys FS, dataDir string) error {
	names, err := fsys.List(dataDir)
	errs := []error{err}
	for _, name := range names {
		path := filepath.Join(dataDir, name)
		if isMetadataDir(path) || name == "bootstrap.checkpoint" {
			errs = append(errs, makePrivate(fsys, path))
		}
	}
	return errors.Join(errs...)
}

// makePrivate closes a file, or a directory and the files in it.
func makePrivate(fsys FS, path string) error {
	info, err := fsys.Stat(path)
	if err != nil {
		return err
	}
	if _, onDisk := info.Sys().(*syscall.Stat_t); !onDisk {
		return nil
	}
	const groupAndOthers fs.FileMode = 0o077
	if info.Mode()&groupAndOthers != 0 {
		if err := os.Chmod(path, info.Mode()&^groupAndOthers); err != nil {
			return err
		}
	}
	if !isMetadataDir(path) || !info.IsDir() {
		return nil
	}
	names, err := fsys.List(path)
	errs := []error{err}
	for _, name := range names {
		errs = append(errs, makePrivate(fsys, filepath.Join(path, name)))
	}
	return errors.Join(errs...)
}
