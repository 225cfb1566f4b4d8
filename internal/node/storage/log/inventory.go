package log

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/journal"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/noderecord"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// ErrContradictsRecord is in the error of a start that has compared the data directories with the node's record, and
// has ended before it opened a log.
var ErrContradictsRecord = errors.New("the files contradict " + logdir.RecordFile)

// inventory is what a start finds in a data directory before it opens a log. All data directories are listed first,
// because a partition's directory may have been moved from one to another.
type inventory struct {
	d         *dataDir
	known     noderecord.Known
	names     []string
	journaled map[types.TopicPartition][]journal.Entry
	// journalState is JournalWhole after a clean stop.
	journalState noderecord.JournalState
	// logs are the partition directories in service. The copies of moves are in dataDir.futures.
	logs map[types.TopicPartition]*source
	// movedHere has the partitions whose directories came from another data directory, with that one's inventory.
	movedHere map[types.TopicPartition]*inventory
	// superseded are the logs that are to be set aside, and are no longer in logs; see supersedesFile.
	superseded []*source
}

// takeInventory reads the names, the topic ids and the journal.
func (d *dataDir) takeInventory() (inv *inventory, err error) {
	inv = &inventory{d: d, known: d.dir.TakeKnown(), logs: map[types.TopicPartition]*source{}, movedHere: map[types.TopicPartition]*inventory{}}
	if inv.names, err = d.m.o.FS.List(d.dir.Path); err != nil {
		return nil, err
	}
	d.offsetFiles.begin(inv.known, inv.names)
	if err := d.readLoss(inv.names); err != nil {
		return nil, err
	}
	if err := inv.readJournal(); err != nil {
		return nil, err
	}
	var all []*source
	for _, name := range inv.names {
		if slices.Contains(journal.Files[:], name) { // readJournal may have removed it
			continue
		}
		info, err := d.m.o.FS.Stat(d.dir.Join(name))
		if err != nil {
			return nil, err
		}
		if !info.IsDir() {
			continue
		}
		if src, ok := d.classify(name); ok {
			inv.describe(&src)
			all = append(all, &src)
		}
	}
	if err := each(all, syncsAtOnce, d.readTopicID); err != nil {
		return nil, err
	}
	for _, src := range all {
		if strings.HasSuffix(src.path, futureSuffix) {
			d.futures = append(d.futures, *src)
		} else {
			inv.logs[src.tp] = src
		}
	}
	return inv, nil
}

// describe gives a log what this data directory has recorded and journaled for its partition.
func (inv *inventory) describe(src *source) {
	recorded := inv.known.Partitions.Get(src.tp)
	src.recoveryPoint = recorded.RecoveryPoint
	src.logStart = recorded.LogStart
	src.cleaned = recorded.Cleaned
	src.holesFrom = holesFrom(recorded, inv.known.PointsKnown)
	src.journaled = inv.journaled[src.tp]
}

func (d *dataDir) readTopicID(src *source) (err error) {
	src.topicID, _, err = logdir.ReadPartitionMetadata(d.m.o.FS, src.path)
	if errors.Is(err, checkpoint.ErrCorrupt) {
		d.logger.Warn("the topic id of a partition cannot be read", "partition", src.tp.String(), "error", err)
		return nil
	}
	return err
}

// listing returns the inventory as package noderecord needs it.
func (inv *inventory) listing() noderecord.Listing {
	l := noderecord.Listing{
		Recorded: inv.known.Partitions, Journaled: map[types.TopicPartition]bool{},
		InService: make(map[types.TopicPartition]types.UUID, len(inv.logs)), Retired: map[types.TopicPartition]bool{},
	}
	for tp := range inv.journaled {
		l.Journaled[tp] = true
	}
	for tp, src := range inv.logs {
		l.InService[tp] = src.topicID
	}
	for _, name := range inv.names {
		tp, suffix, err := ParseDirectoryName(name)
		if err != nil || suffix == "" {
			continue
		}
		if inv.mayHaveRow(name, tp, suffix) {
			l.Retired[tp] = true
		}
	}
	return l
}

// mayHaveRow reports whether the row of a partition may be that of the directory name, which is not in service. That
// explains why the row has no log. A directory that an earlier log has left must not hide the loss of a later one.
func (inv *inventory) mayHaveRow(name string, tp types.TopicPartition, suffix string) bool {
	d, row := inv.d, inv.known.Partitions.Get(tp)
	switch {
	case suffix != deleteSuffix && suffix != straySuffix: // the copy of a move
		return true
	case d.dir.CleanStart: // the last checkpoint has dropped the rows of retired logs
		return false
	case suffix == straySuffix && inv.logs[tp] != nil:
		return false
	}
	// A directory without a topic id is being removed, is too new to have one, or has what a recovery has set aside.
	id, _, err := logdir.ReadPartitionMetadata(d.m.o.FS, d.dir.Join(name))
	if err != nil || id.IsZero() {
		return suffix == deleteSuffix
	}
	if id != row.TopicID && !row.TopicID.IsZero() {
		return false
	}
	return suffix == deleteSuffix && row.RecoveryPoint == 0 || d.reaches(name, row.RecoveryPoint)
}

// compareWithRecord acts on all that contradicts the node's record. It changes no file.
func (m *Manager) compareWithRecord(inventories []*inventory) error {
	var listings []noderecord.Listing
	var refusals []error
	for _, inv := range inventories {
		listings = append(listings, inv.listing())
		refusals = append(refusals, inv.checkWhole())
	}
	for _, f := range noderecord.CompareLogs(listings) {
		inv, tp := inventories[f.Dir], f.Partition
		recorded := inv.known.Partitions.Get(tp)
		switch f.Verdict {
		case noderecord.Moved:
			inventories[f.To].takeOver(tp, inv)
		case noderecord.MaybeMoved:
			inventories[f.To].takeOverStart(tp, inv)
			refusals = append(refusals, inv.checkJournalOfMoved(inventories[f.To].logs[tp]))
		case noderecord.Missing:
			if inv.restorable(tp) {
				continue
			}
			inv.d.keepRow(tp, recorded)
			inv.d.reportLoss("the directory of a partition is missing", tp, recorded.LogStart, recorded.RecoveryPoint)
		case noderecord.Replaced:
			inv.d.reportLoss("the directory of a partition is missing, and another data directory has another log of it", tp, recorded.LogStart, recorded.RecoveryPoint)
		case noderecord.OtherTopic:
			refusals = append(refusals, fmt.Errorf("%s has the topic id %s, but the log there had %s: put the right directory back, "+
				"or the right id into its %s. To give that log up, move the directory out of %s",
				inv.logs[tp].path, inv.logs[tp].topicID, recorded.TopicID, logdir.PartitionMetadataFile, inv.d.dir.Path))
		}
	}
	refusals = slices.DeleteFunc(refusals, func(err error) bool { return err == nil })
	if len(refusals) > 0 {
		return fmt.Errorf("%w: %w", ErrContradictsRecord, errors.Join(refusals[:min(len(refusals), maxErrors)]...))
	}
	return nil
}

// checkWhole deals with a loss that may concern any log of the data directory. A broker of a cluster tells the
// controller, and copies the records again. A single node could not even say what it lacks, so it refuses.
func (inv *inventory) checkWhole() error {
	d := inv.d
	var cause, remedy string
	switch {
	case d.dir.Older:
		cause = "it is older than the node's other directories have known it"
		remedy = "mount or restore the newer one"
	case inv.journalState == noderecord.JournalLost:
		cause = "one of journal.0 and journal.1 is missing or empty, and may have had the only copy of the last records"
		remedy = "put the file back"
	case inv.journalState == noderecord.JournalUnknown:
		d.logger.Warn("the journal of the last crash is gone; unless an older release has run since, the records of the last seconds before it may be lost")
		return nil
	default:
		return nil
	}
	if d.m.o.Alone && !d.lossWasAnnounced() {
		return fmt.Errorf("%s: %s: %s. To go on without those records, run \"tidemark cluster accept-loss --config FILE\"", d.dir.Path, cause, remedy)
	}
	d.logger.Error("any partition of a data directory may have lost records", "cause", cause)
	d.noteLossAnywhere()
	return nil
}

// takeOver gives a log what the data directory from which it was moved knows of it.
func (inv *inventory) takeOver(tp types.TopicPartition, from *inventory) {
	src, recorded := inv.logs[tp], from.known.Partitions.Get(tp)
	ownStart := src.logStart
	from.describe(src)
	src.logStart = max(src.logStart, ownStart)
	src.clean = false // the copy to this disk may have been cut short
	delete(from.journaled, tp)
	from.d.keepRow(tp, recorded)
	inv.movedHere[tp] = from
	inv.known.Partitions.Set(tp, noderecord.Partition{TopicID: cmp.Or(recorded.TopicID, src.topicID), RecoveryPoint: recorded.RecoveryPoint})
	inv.d.logger.Info("a partition was moved here from another data directory", "partition", tp.String(), "from", from.d.dir.Path)
}

// takeOverStart is takeOver for a row that may be that of an earlier log of the partition. It takes what holds for any
// log of the topic: which records were deleted, and that compaction may have left holes.
func (inv *inventory) takeOverStart(tp types.TopicPartition, from *inventory) {
	src, recorded := inv.logs[tp], from.known.Partitions.Get(tp)
	src.logStart = recorded.LogStart
	src.cleaned = min(recorded.Cleaned, 1) // see distrustCleaned
	src.holesFrom = max(src.holesFrom, recorded.Cleaned)
	src.clean = false
	from.d.keepRow(tp, noderecord.Partition{TopicID: recorded.TopicID, LogStart: recorded.LogStart, Cleaned: recorded.Cleaned})
	inv.movedHere[tp] = from
}

// checkJournalOfMoved is for a log on another disk whose entries in this journal are not restored, because they may be
// those of a retired directory. If no such directory has the last of them, the log was moved by hand and may lack it.
// A replica that was removed or truncated can look the same, so only a single node refuses.
func (inv *inventory) checkJournalOfMoved(moved *source) error {
	d := inv.d
	offset := int64(-1)
	for _, e := range inv.journaled[moved.tp] {
		if e.TopicID == moved.topicID && len(e.Batches) >= record.HeaderSize {
			offset = max(offset, record.Batch(e.Batches).BaseOffset())
		}
	}
	hasEntry := func(name string) bool {
		tp, _, err := ParseDirectoryName(name)
		return err == nil && tp == moved.tp && d.reaches(name, offset+1)
	}
	if offset < 0 || slices.ContainsFunc(inv.names, hasEntry) {
		return nil
	}
	if d.m.o.Alone {
		return fmt.Errorf("the journal in %s has records of %s: move that directory back, and move it again after a clean stop", d.dir.Path, moved.path)
	}
	d.reportLoss("a partition was moved away from the journal that has its last records", moved.tp, offset, offset+1)
	return nil
}
