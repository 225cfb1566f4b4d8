package admin

import (
	"github.com/tidemark-io/tidemark/internal/extension/backupreport"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

const keepPointsSetting = "backup.keep.ms"

// ofBackups has the settings of brokers for which backupConsequence may have a warning.
var ofBackups = []string{backupreport.EnableSetting, backupreport.HoldSetting, keepPointsSetting}

// backupConsequence tells what the edit of a broker's setting costs in restore points or restored records, or returns "".
func (e edit) backupConsequence() string {
	ends := cluster.IsTrue(e.before) && !cluster.IsTrue(e.after)
	before, after, numeric := e.limits()
	switch {
	case e.endsHold():
		return "Retention, compaction and mirrors go on. Records and committed offsets that have expired since the restore point will be deleted."
	case e.name == backupreport.EnableSetting && ends:
		return "No more restore points are taken. The present ones stay in the bucket, but tiered records are no longer kept for them."
	case e.name == keepPointsSetting && numeric && after < before:
		return "Restore points older than " + words.Time(milliseconds(after)) + " will be deleted, except for the newest whole one."
	}
	return ""
}
