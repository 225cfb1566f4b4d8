package logdir

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/noderecord"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// LockFile is the name of the file that is locked while a data directory is in use.
const LockFile = ".lock"

// Dir is an open data directory.
type Dir struct {
	Path        string
	ID          types.UUID // directory.id
	ClusterID   string
	NodeID      int32
	CleanStart  bool  // the last process closed the directory cleanly
	BrokerEpoch int64 // of that process, or NoBrokerEpoch
	// Older is set if another directory of the node has known this one in a later state.
	Older bool
	// Unused is set if no start has recorded its logs here yet, as after a format.
	Unused bool

	known  noderecord.Known
	record *sharedRecord
	copy   recordCopy

	fs        vfs.FS
	onOffline func(*Dir, error)
	offline   atomic.Pointer[offline]

	mu   sync.Mutex
	lock io.Closer // nil once closed
}

type offline struct{ reason error }

// FS returns the file system of the directory.
func (d *Dir) FS() vfs.FS { return d.fs }

// Join returns a path within the directory.
func (d *Dir) Join(elem ...string) string { return filepath.Join(append([]string{d.Path}, elem...)...) }

// Offline takes the directory out of service for good. Its partitions answer
// KAFKA_STORAGE_ERROR from now on. The first call runs the OnOffline callback with the
// reason; later calls do nothing.
func (d *Dir) Offline(reason error) {
	if reason == nil {
		reason = errors.New("no reason given")
	}
	if d.offline.CompareAndSwap(nil, &offline{reason}) && d.onOffline != nil {
		d.onOffline(d, reason)
	}
}

// Err returns nil while the directory works. Then it returns an error with
// KAFKA_STORAGE_ERROR, the path and the reason.
func (d *Dir) Err() error {
	o := d.offline.Load()
	if o == nil {
		return nil
	}
	return kerrors.Wrap(kerrors.KafkaStorageError, o.reason, "log directory %s is offline", d.Path)
}

// IsOffline reports whether the directory is out of service.
func (d *Dir) IsOffline() bool { return d.offline.Load() != nil }

// Usage returns the total and usable bytes of the disk that holds the directory.
func (d *Dir) Usage() (totalBytes, usableBytes int64, err error) { return d.fs.Usage(d.Path) }

// CloseClean writes the clean-shutdown marker and unlocks the directory. Before that, the
// caller must fsync all logs and stop writing. If the directory is offline, CloseClean
// writes no marker and returns the reason.
func (d *Dir) CloseClean(brokerEpoch int64) error {
	if err := d.Err(); err != nil {
		return errors.Join(err, d.Close())
	}
	d.mu.Lock()
	open := d.lock != nil
	d.mu.Unlock()
	if !open {
		return fmt.Errorf("close %s: it is closed already", d.Path)
	}
	err := checkpoint.WriteFile(d.fs, d.Join(CleanShutdownFile), EncodeCleanShutdown(brokerEpoch))
	return errors.Join(err, d.Close())
}

// Close unlocks the directory without a marker, so the next start recovers the logs. A
// second Close does nothing.
func (d *Dir) Close() error {
	d.copy.mu.Lock()
	d.copy.closed = true
	d.copy.mu.Unlock()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.lock == nil {
		return nil
	}
	err := d.lock.Close()
	d.lock = nil
	return err
}
