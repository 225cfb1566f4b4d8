package telemetry

import "time"

// Restore points. A broker has these series only while backup.enable is on.
var (
	backupAge = define("tidemark_backup_age_seconds", gauge,
		"Age of the latest complete restore point. If there is none, how long the broker has been trying. "+
			"Reported by the live broker with the lowest id, which takes the points.")
	backupAgeLimit = define("tidemark_backup_age_limit_seconds", gauge,
		"The age beyond which the latest complete restore point is too old: ten times backup.interval.ms, and at least five minutes.")
	backupHold = define("tidemark_backup_hold_seconds", gauge,
		"How long the last restore point attempt paused this broker's appends.")
	backupUploaded = define("tidemark_backup_uploaded_bytes_total", counter, "Bytes that this broker has written to the bucket for restore points.")
	backupBacklog  = define("tidemark_backup_backlog_seconds", gauge,
		"How long expired restore points have been awaiting deletion.")
	backupBacklogBytes = define("tidemark_backup_backlog_bytes", gauge, "Size of the expired packs that this broker has yet to delete.")
)

var restoreHold = define("tidemark_restore_hold", gauge, "1 while restore.hold stops retention, compaction and mirrors on this broker, and otherwise 0.")

// BackupSample describes a broker's part in the restore points.
type BackupSample struct {
	// Takes is set on the broker that takes the points. Only its age and backlog count.
	Takes                   bool
	AgeMs, AgeLimitMs       int64
	LastHold                time.Duration
	UploadedBytes           int64
	BacklogMs, BacklogBytes int64
	// IsHeld is restore.hold. It also counts while the points are turned off.
	IsHeld bool
}

// CollectBackups registers a collector for the restore points. read returns false while they are turned off.
func (r *Registry) CollectBackups(read func() (BackupSample, bool)) {
	all := []*metric{backupAge, backupAgeLimit, backupHold, backupUploaded, backupBacklog, backupBacklogBytes, restoreHold}
	r.onScrape(all, nil, func(emit func(*metric, float64, ...string)) {
		s, ok := read()
		held := 0.0
		if s.IsHeld {
			held = 1
		}
		emit(restoreHold, held)
		if !ok {
			return
		}
		if s.Takes {
			emit(backupAge, float64(s.AgeMs)/1000)
			emit(backupBacklog, float64(s.BacklogMs)/1000)
			emit(backupBacklogBytes, float64(s.BacklogBytes))
		}
		emit(backupAgeLimit, float64(s.AgeLimitMs)/1000)
		emit(backupHold, s.LastHold.Seconds())
		emit(backupUploaded, float64(s.UploadedBytes))
	})
}
