package log

import (
	"errors"
	"io/fs"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// On a case-insensitive file system, the paths of Orders-0 and orders-0 lead to the same directory. So a path proves
// nothing about whose directory it is. Only the spelling in the listing of the data directory does.

// checkName reports whether the data directory has an entry with exactly the name of a partition. It fails if that name
// leads to the directory of another partition. The caller holds the lock of the partition, which covers all spellings.
func (d *dataDir) checkName(tp types.TopicPartition) (exists bool, err error) {
	name := tp.String()
	if _, err := d.m.o.FS.Stat(d.dir.Join(name)); errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	listed, err := d.m.o.FS.List(d.dir.Path)
	if err != nil || slices.Contains(listed, name) {
		return err == nil, err
	}
	other := "another directory"
	if i := slices.IndexFunc(listed, func(n string) bool { return strings.EqualFold(n, name) }); i >= 0 {
		other = listed[i]
	}
	return false, kerrors.New(kerrors.InvalidTopicException, "%s collides with %s in %s, whose file system is case-insensitive. "+
		"Use another topic name, or a case-sensitive file system", name, other, d.dir.Path)
}

// equalIgnoringCase reports whether two partitions have the same directory on a case-insensitive file system.
func equalIgnoringCase(a, b types.TopicPartition) bool {
	return a.Partition == b.Partition && strings.EqualFold(a.Topic, b.Topic)
}
