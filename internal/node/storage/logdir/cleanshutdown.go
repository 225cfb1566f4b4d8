package logdir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/noderecord"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// CleanShutdownFile is the name of the marker that a clean shutdown writes.
const CleanShutdownFile = ".kafka_cleanshutdown"

// NoBrokerEpoch means that the marker has no broker epoch.
const NoBrokerEpoch = noderecord.NoBrokerEpoch

const cleanShutdownVersion = 0

// EncodeCleanShutdown returns the content of the marker.
func EncodeCleanShutdown(brokerEpoch int64) []byte {
	return fmt.Appendf(nil, `{"version":%d,"brokerEpoch":%d}`, cleanShutdownVersion, brokerEpoch)
}

// DecodeCleanShutdown returns the broker epoch in the marker. It accepts unknown fields
// and versions, as Kafka does.
func DecodeCleanShutdown(data []byte) (brokerEpoch int64, err error) {
	var c struct {
		BrokerEpoch *int64 `json:"brokerEpoch"`
	}
	if err := json.Unmarshal(data, &c); err != nil {
		return NoBrokerEpoch, corrupt("%v", err)
	}
	if c.BrokerEpoch == nil || *c.BrokerEpoch < NoBrokerEpoch {
		return NoBrokerEpoch, corrupt("no usable brokerEpoch")
	}
	return *c.BrokerEpoch, nil
}

// marker is what a directory's CleanShutdownFile says.
type marker struct {
	exists      bool
	brokerEpoch int64
	// damage says why the content has no broker epoch, or is nil.
	damage error
}

func readCleanShutdown(fsys vfs.FS, dir string) (marker, error) {
	path := filepath.Join(dir, CleanShutdownFile)
	data, err := checkpoint.ReadFile(fsys, path, maxSmallFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return marker{brokerEpoch: NoBrokerEpoch}, nil
	}
	if err != nil && !errors.Is(err, checkpoint.ErrCorrupt) {
		return marker{}, fmt.Errorf("read %s: %w", path, err)
	}
	m := marker{exists: true}
	if m.brokerEpoch, err = DecodeCleanShutdown(data); err != nil {
		m.damage = fmt.Errorf("%s: %w", path, err)
	}
	return m, nil
}

// takeCleanShutdown removes the marker, fsyncs the removal, and notes in d what the marker has said.
//
// The shutdown was clean whatever the file contains, since before KIP-966 it was empty. But believing a marker that is
// not from the last process would skip the recovery and the journal.
func (op *opener) takeCleanShutdown(d *Dir) error {
	e, path := op.evidence[d], d.Join(CleanShutdownFile)
	if !e.marker.exists {
		return nil
	}
	if err := d.fs.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove %s: %w", path, err)
	}
	if err := d.fs.SyncDir(d.Path); err != nil {
		return fmt.Errorf("remove %s: %w", path, err)
	}
	if e.copy != nil && e.copy.Node.RanAfterStop(e.marker.brokerEpoch) {
		op.o.OnReport(d.Path, fmt.Errorf("%s is not from the last run, which had the broker epoch %d, so the logs are recovered as after a crash",
			path, e.copy.Node.BrokerEpoch))
		return nil
	}
	if e.marker.damage != nil {
		op.o.OnReport(d.Path, e.marker.damage)
	}
	d.CleanStart = true
	d.BrokerEpoch = e.marker.brokerEpoch
	return nil
}
