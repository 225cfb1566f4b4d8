package logdir

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// PartitionMetadataFile is the name of the file in a partition directory that holds the
// topic id.
const PartitionMetadataFile = "partition.metadata"

// EncodePartitionMetadata returns the content of the file. Like Kafka's, it has no line
// end after the id.
func EncodePartitionMetadata(topicID types.UUID) []byte {
	return fmt.Appendf(nil, "version: 0\ntopic_id: %s", topicID)
}

// DecodePartitionMetadata parses the file. It accepts newer versions as Kafka does, since
// they may only add lines.
func DecodePartitionMetadata(data []byte) (types.UUID, error) {
	lines := strings.Split(strings.ReplaceAll(string(data), "\r\n", "\n"), "\n")
	if len(lines) < 2 {
		return types.UUID{}, corrupt("%d lines, expected version and topic_id", len(lines))
	}
	v, err := strconv.ParseInt(valueOf(lines[0], "version"), 10, 32)
	if err != nil || v < 0 {
		return types.UUID{}, corrupt("%q is not a version", lines[0])
	}
	id, err := types.ParseUUID(valueOf(lines[1], "topic_id"))
	if err != nil {
		return types.UUID{}, corrupt("topic_id: %v", err)
	}
	if id.IsZero() {
		return types.UUID{}, corrupt("topic_id is all zero")
	}
	return id, nil
}

func valueOf(line, key string) string {
	v, ok := strings.CutPrefix(line, key+":")
	if !ok {
		return ""
	}
	return strings.TrimLeft(v, " \t")
}

// ReadPartitionMetadata returns the topic id of a partition directory. ok is false if
// there is no file yet. If the file does not parse, the error is checkpoint.ErrCorrupt.
func ReadPartitionMetadata(fsys vfs.FS, partitionDir string) (id types.UUID, ok bool, err error) {
	path := filepath.Join(partitionDir, PartitionMetadataFile)
	data, err := checkpoint.ReadFile(fsys, path, maxSmallFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return id, false, nil
	}
	if err != nil {
		return id, false, fmt.Errorf("read %s: %w", path, err)
	}
	if id, err = DecodePartitionMetadata(data); err != nil {
		return id, false, fmt.Errorf("%s: %w", path, err)
	}
	return id, true, nil
}

// WritePartitionMetadata stores the topic id in a partition directory that has none. To
// make it durable, call SyncPartitionMetadata and fsync the directory.
//
// A power cut before that may leave no file or a part of it. Neither does harm, because
// the metadata log has the id too.
func WritePartitionMetadata(fsys vfs.FS, partitionDir string, topicID types.UUID) error {
	path := filepath.Join(partitionDir, PartitionMetadataFile)
	f, err := fsys.Create(path)
	if err != nil {
		return err
	}
	// No write-out begins here. With thousands of new partitions, the fsyncs of others would wait for it.
	_, err = f.WriteAt(EncodePartitionMetadata(topicID), 0)
	if err = errors.Join(err, f.Close()); err != nil {
		_ = fsys.Remove(path) // do not leave a part of the file
		return err
	}
	return nil
}

// SyncPartitionMetadata fsyncs the file, if there is one.
func SyncPartitionMetadata(fsys vfs.FS, partitionDir string) error {
	f, err := fsys.OpenReadWrite(filepath.Join(partitionDir, PartitionMetadataFile), false)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
