package log

import (
	"errors"

	"github.com/tidemark-io/tidemark/internal/node/storage/inventory"
	"github.com/tidemark-io/tidemark/internal/node/storage/segments"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

const lostFile = inventory.LostFile

// Loss says which logs miss fsynced records.
type Loss = inventory.Loss

// LostRecords returns the logs in which a start has found fsynced records missing: one ended below
// its recovery point, or was gone, or had whole batches behind damage. Package inventory has the causes
// that concern a whole data directory. Such a replica must not count as complete, however its broker was stopped.
// A crash in the middle of a truncation looks the same, and so may a power cut.
func (m *Manager) LostRecords() (all Loss) {
	for _, d := range m.dirs {
		if d.refusal == nil { // the file of such a directory stays for the start that uses it
			d.lost.AddTo(&all)
		}
	}
	return all
}

// ForgetLostRecords is called once the controller knows of the loss.
func (m *Manager) ForgetLostRecords() {
	for _, d := range m.dirs {
		if d.refusal != nil {
			continue
		}
		removed, err := d.lost.Forget()
		if removed {
			err = d.synced(d.syncNames(), "remove "+lostFile)
		}
		if err != nil {
			d.logger.Warn("a marker was not removed, so the next start reports lost records again", "error", err)
		}
	}
}

// SetAsideBatches returns how many whole batches this start has taken out of the logs.
func (m *Manager) SetAsideBatches() int64 {
	var n int64
	for _, d := range m.dirs {
		n += d.asideBatches.Load()
	}
	return n
}

// noteAside counts what the recovery of a log has set aside.
func (d *dataDir) noteAside(a segments.Aside) {
	d.asideBatches.Add(a.Batches)
	if a.Path != "" {
		d.m.noteStray(a.Path)
	}
}

// noteLoss counts a partition as having lost records. The loss must be saved before its proof is removed.
func (d *dataDir) noteLoss(tp types.TopicPartition) { d.lost.Note(tp) }

// markLoss remembers durably that a partition has lost records.
func (d *dataDir) markLoss(tp types.TopicPartition) error {
	d.noteLoss(tp)
	return d.lost.Save()
}

// saveLosses is for a start that ends after it has recovered some logs. A recovery may have removed the proof of a loss.
func (m *Manager) saveLosses() error {
	var errs []error
	for _, d := range m.dirs {
		if d.staleRows.Load() {
			errs = append(errs, d.lost.Save())
		}
	}
	return errors.Join(errs...)
}
