package inventory

import (
	"bytes"
	"errors"
	"io/fs"
	"log/slog"
	"path/filepath"
	"sync"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// LostFile is in a data directory that has lost fsynced records. The proof of the loss is a
// recovery point, which the next checkpoint replaces. The file remembers it in case the process
// ends before the controller knows. It lists the partitions, as an offset checkpoint does. If it
// lists none, any of the broker's may have lost records.
const LostFile = "lost-records"

// wholeDirectory begins a LostFile that also counts for all other logs of its own data directory. Older releases cannot
// parse such a file, and then take it for all logs of the broker.
const wholeDirectory = "this directory\n"

// MaxNamedLosses is how many partitions a Loss names. A broker with more damage is trusted nowhere.
const MaxNamedLosses = 1000

// Loss says which logs miss fsynced records.
type Loss struct {
	// Anywhere is set if that may be any log. The other fields are empty then.
	Anywhere   bool
	Partitions map[types.TopicPartition]bool
	// Directories are the data directories in which it may be any log, also one that the directory no longer knows.
	Directories []types.UUID
}

// Any reports whether there is a loss.
func (l Loss) Any() bool { return l.Anywhere || len(l.Partitions) > 0 || len(l.Directories) > 0 }

// add reports whether the loss is news.
func (l *Loss) add(tp types.TopicPartition) bool {
	switch {
	case l.Anywhere || l.Partitions[tp]:
		return false
	case len(l.Partitions) == MaxNamedLosses:
		*l = Loss{Anywhere: true}
	case l.Partitions == nil:
		l.Partitions = map[types.TopicPartition]bool{tp: true}
	default:
		l.Partitions[tp] = true
	}
	return true
}

// LossMarker is the Loss of a data directory, and the state of its LostFile.
type LossMarker struct {
	fs     vfs.FS
	dir    *logdir.Dir
	logger *slog.Logger

	mu       sync.Mutex // held while the file is written
	loss     Loss
	unsaved  bool
	accepted bool // see wasAccepted
}

// NewLossMarker returns a marker without a loss. Take reads the file.
func NewLossMarker(fsys vfs.FS, dir *logdir.Dir, logger *slog.Logger) *LossMarker {
	return &LossMarker{fs: fsys, dir: dir, logger: logger}
}

// AddTo adds the loss of this data directory to that of the broker.
func (m *LossMarker) AddTo(all *Loss) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.loss.Anywhere {
		*all = Loss{Anywhere: true}
	}
	for tp := range m.loss.Partitions {
		all.add(tp)
	}
	if !all.Anywhere {
		all.Directories = append(all.Directories, m.loss.Directories...)
	}
}

// Forget is called once the controller knows of the loss. If it has removed the file, the caller fsyncs the directory.
func (m *LossMarker) Forget() (removed bool, err error) {
	m.mu.Lock()
	found := m.loss.Any()
	m.loss = Loss{}
	m.unsaved = false
	m.mu.Unlock()
	if !found {
		return false, nil
	}
	err = m.fs.Remove(m.dir.Join(LostFile))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// read takes over what an earlier start has found and not reported.
func (m *LossMarker) read() error {
	data, err := checkpoint.ReadFile(m.fs, m.dir.Join(LostFile), checkpoint.MaxFileBytes)
	if err != nil && !errors.Is(err, checkpoint.ErrCorrupt) && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.loss = decodeLoss(data, m.dir.ID)
	m.accepted = m.loss.Anywhere
	for tp := range m.loss.Partitions {
		m.logger.Error("an earlier start has found that a partition has lost records, and has ended before the controller knew", "partition", tp.String())
	}
	return nil
}

// decodeLoss reads the LostFile of a data directory. What it cannot read counts for all logs of the broker.
func decodeLoss(data []byte, dir types.UUID) (loss Loss) {
	list, whole := bytes.CutPrefix(data, []byte(wholeDirectory))
	listed, err := checkpoint.DecodeOffsets(list)
	if err != nil || len(listed) == 0 && !whole {
		return Loss{Anywhere: true}
	}
	if whole {
		loss.Directories = []types.UUID{dir}
	}
	for tp := range listed {
		loss.add(tp)
	}
	return loss
}

func encodeLoss(loss Loss) []byte {
	rows := map[types.TopicPartition]int64{}
	for tp := range loss.Partitions {
		rows[tp] = 0
	}
	list := checkpoint.EncodeOffsets(rows)
	if len(loss.Directories) > 0 {
		return append([]byte(wholeDirectory), list...)
	}
	return list
}

// wasAccepted reports whether the start has found a LostFile that counts for all logs of the broker, as a person's does.
func (m *LossMarker) wasAccepted() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.accepted
}

// Note counts a partition as having lost records. Call Save before the proof is removed.
func (m *LossMarker) Note(tp types.TopicPartition) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.loss.add(tp) {
		m.unsaved = true
	}
}

// Report is Note, and says which offsets are gone. More may be, above the recovery point.
func (m *LossMarker) Report(cause string, tp types.TopicPartition, from, recoveryPoint int64) {
	m.logger.Error(cause+"; this replica has lost records", "partition", tp.String(), "lostFromOffset", from, "endOffsetWas", recoveryPoint)
	m.Note(tp)
}

// noteDirectory is Note for all partitions of the data directory.
func (m *LossMarker) noteDirectory() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.loss.Anywhere {
		m.loss.Directories = []types.UUID{m.dir.ID}
		m.unsaved = true
	}
}

// Save is like Write, for a start. A full disk must not stop that, and the old checkpoint stays as the proof.
func (m *LossMarker) Save() error {
	if err := m.Write(); !vfs.IsShortage(err) {
		return err
	}
	return nil
}

// Write brings LostFile up to date.
func (m *LossMarker) Write() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.unsaved {
		return nil
	}
	err := checkpoint.WriteFile(m.fs, m.dir.Join(LostFile), encodeLoss(m.loss))
	m.unsaved = err != nil
	if vfs.IsShortage(err) {
		err = m.writeEmpty() // a list that lacks a partition must not stay
	}
	return err
}

// writeEmpty leaves a LostFile that takes no space, and counts for all partitions.
func (m *LossMarker) writeEmpty() error {
	f, err := m.fs.Create(m.dir.Join(LostFile))
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close(), m.fs.SyncDir(m.dir.Path))
}

// MarkIfUnused makes the next start report lost records, if no broker has kept logs in dir yet.
// It is for a new disk that may have got the id of the one it replaces: the controller would
// take it for the old one, with all its records.
func MarkIfUnused(fsys vfs.FS, dir string) error {
	if _, err := fsys.Stat(filepath.Join(dir, checkpoint.RecoveryPointFile)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return checkpoint.WriteFile(fsys, filepath.Join(dir, LostFile), nil)
}
