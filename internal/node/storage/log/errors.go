package log

import (
	"errors"

	"github.com/tidemark-io/tidemark/internal/node/storage/filecache"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// storage turns an I/O error into a Kafka error. It takes the data directory offline,
// because nobody knows any more what the disk holds. Three kinds of error leave it
// online: a shortage, which may pass, a closed log, and corrupt data. An error that
// already has a code is returned as it is.
func (d *dataDir) storage(err error, what string) error {
	var coded *kerrors.Error
	var code kerrors.Code
	switch {
	case err == nil:
		return nil
	case errors.As(err, &coded), errors.As(err, &code):
		return err
	case vfs.IsShortage(err):
		d.short(what, err)
		return kerrors.Wrap(kerrors.KafkaStorageError, err, "%s: nothing was lost; it works again when %s", what, endOfShortage(err))
	case errors.Is(err, filecache.ErrClosed):
		return kerrors.Wrap(kerrors.KafkaStorageError, err, "%s: the log is closed", what)
	case errors.Is(err, segment.ErrCorrupt):
		d.logger.Error("corrupt data in the log", "what", what, "error", err)
		return kerrors.Wrap(kerrors.CorruptMessage, err, "%s", what)
	}
	d.offline(err)
	return kerrors.Wrap(kerrors.KafkaStorageError, err, "%s", what)
}

func endOfShortage(err error) string {
	if vfs.IsFull(err) {
		return "there is more space"
	}
	return "there are more descriptors or memory"
}

// synced is like storage, for an fsync. The kernel may have dropped what it could not
// write, so even a shortage takes the data directory offline, unless the fsync never
// began.
func (d *dataDir) synced(err error, what string) error {
	if err != nil && !vfs.MayRepeatSync(err) {
		d.offline(err)
	}
	return d.storage(err, what)
}

// short logs a shortage, at most once a second, because every append may run into it. It
// leaves out full disks, which package diskwatch reports.
func (d *dataDir) short(what string, err error) {
	if vfs.IsFull(err) {
		return
	}
	now, last := d.m.o.Now(), d.shortMs.Load()
	if now >= last && now < last+1000 || !d.shortMs.CompareAndSwap(last, now) {
		return
	}
	d.logger.Error("out of descriptors or memory: writes are refused or wait until there is more", "what", what, "error", err)
}
