package log

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/node/storage/inventory"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// StrayLog is a stray directory with a whole log that was taken out of service.
type StrayLog struct {
	Path string
	TP   types.TopicIDPartition
	home *dataDir
}

// StrayLogs returns the stray directories that have a topic id, sorted by their paths.
func (m *Manager) StrayLogs() (all []StrayLog) {
	for _, path := range slices.Sorted(slices.Values(m.Strays())) {
		name := filepath.Base(path)
		at := slices.IndexFunc(m.dirs, func(d *dataDir) bool { return d.err() == nil && d.dir.Join(name) == path })
		tp, _, err := inventory.ParseDirectoryName(name)
		if at < 0 || err != nil {
			continue
		}
		id, _, err := logdir.ReadPartitionMetadata(m.o.FS, path)
		if err == nil && !id.IsZero() {
			all = append(all, StrayLog{path, types.TopicIDPartition{TopicID: id, Topic: tp.Topic, Partition: tp.Partition}, m.dirs[at]})
		}
	}
	return all
}

// HasOnly reports whether isNeedless is true of each batch. It asks in the order of their offsets.
func (s StrayLog) HasOnly(isNeedless func(record.Batch) (bool, error)) (bool, error) {
	names, err := s.home.m.o.FS.List(s.Path)
	if err != nil {
		return false, err
	}
	// An interrupted compaction or mend may have left records only in such a file.
	if slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(name, ".swap") }) {
		return false, nil
	}
	return s.home.areFilesCopied(s.Path, names, isNeedless)
}

// Remove deletes the directory.
func (s StrayLog) Remove() error {
	// After a crash, a row without this directory would look like a lost log.
	if err := s.home.dropStaleRow(s.TP.TopicPartition()); err != nil {
		return err
	}
	return s.home.removeStray(s.Path)
}
