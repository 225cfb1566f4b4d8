package cleaner

import (
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/index"
	"github.com/tidemark-io/tidemark/internal/node/storage/scheduler"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Log is a partition log as the cleaner needs it. storage/log implements it.
type Log interface {
	TopicPartition() types.TopicPartition
	// CleanView returns what the log holds now, or an error if it must not be compacted by the time nowMs.
	CleanView(nowMs int64) (View, error)
	// LiveProducers returns the ids of the producers that the log remembers.
	LiveProducers() []int64
	// AbortedTxns returns the aborted transactions that overlap [from, upper).
	AbortedTxns(from, upper int64) ([]index.AbortedTxn, error)
	// CreateCleaned creates the segment that will replace old.
	CreateCleaned(old []*segment.Segment) (*segment.Segment, error)
	// Replace puts fresh, which is complete and fsynced, in the place of old. The error is
	// ErrChanged if old is not what the log has there any more.
	Replace(v *View, old []*segment.Segment, fresh *segment.Segment) error
	// SetCleaned notes that the log is clean up to offset.
	SetCleaned(v *View, offset int64)
	// RollNow begins a new segment, so that the active one can be cleaned.
	RollNow() error
	// Fault reports an error of the disk, which takes the data directory offline.
	Fault(err error)
	// NewJob begins background work on the disk of the log.
	NewJob() *scheduler.Job
	// Gone reports whether the log was closed or deleted.
	Gone() bool
}

// ErrChanged means that the log was truncated or deleted during the cleaning, or that
// retention deleted segments. That is no fault. The next cleaning starts with the new
// state.
var ErrChanged = errors.New("the log has changed during the cleaning")

// View is a log at one moment.
type View struct {
	State
	// Files are the segments of State.
	Files []*segment.Segment
	// Copies tells whether another replica's segments have replaced Files since.
	Copies uint64
	// Generation tells whether records were truncated since.
	Generation        uint64
	SegmentBytes      int64
	DeleteRetentionMs int64
	KeepTombstones    bool // and markers, however old they are
}

// Result says what a cleaning did.
type Result struct {
	End                     int64 // the log is clean up to here
	ReadBytes, WrittenBytes int64
	MapShare                float64 // how full the map was, 0 to 1
}

// damage is the error for a segment that cannot be read.
type damage struct {
	base int64 // of the segment
	err  error
}

func (d *damage) Error() string { return d.err.Error() }
func (d *damage) Unwrap() error { return d.err }

// run is one cleaning of a log.
type run struct {
	log   Log
	pace  pace
	view  *View
	round *Round
	buf   []byte
	done  Result
	// single is set if the disk is nearly full. Each segment is then replaced alone, which
	// needs the least space until the old one is gone.
	single bool
}

// clean cleans a log as planned. A panic becomes an error, so that the other logs go on.
func (c *Cleaner) clean(j *job) (done Result, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic while cleaning: %v\n%s", p, debug.Stack())
		}
	}()
	l, v, p := j.log, &j.view, j.plan
	files := v.Files[:p.Segments]
	aborted, err := l.AbortedTxns(files[0].BaseOffset(), p.To)
	if err != nil {
		return Result{}, err
	}
	r := &run{pace: pace{c: c, job: l.NewJob(), since: time.Now()}, log: l, view: v, single: j.single, round: NewRound(Input{
		From: p.From, To: p.To, Live: l.LiveProducers(), Aborted: aborted, NowMs: j.nowMs, DeleteRetentionMs: v.DeleteRetentionMs,
		KeepTombstones: v.KeepTombstones,
	})}
	err = r.all(files, p, c.settings.Load())
	return r.done, err
}

// all runs the three readings of a round.
func (r *run) all(files []*segment.Segment, p Plan, s *config.CleanerConfig) error {
	for _, f := range files {
		err := f.Walk(f.BaseOffset(), func(b record.Batch, _ int64) (bool, error) {
			r.round.Survey(b)
			return true, r.pace.spend(record.HeaderSize)
		})
		if err != nil {
			return damaged(f, err)
		}
	}
	mem, free, err := allocate(r.round.MapBytes(s.DedupeBufferBytes / int64(max(s.Threads, 1))))
	if err != nil {
		return fmt.Errorf("memory for the keys: %w", err)
	}
	defer free()
	r.round.UseMap(mem, s.MaxMapLoad)
	if err := r.learn(files, p.From); err != nil {
		return err
	}
	r.done.MapShare = r.round.keys.share()
	if r.done.End <= p.From { // the log would be due again at once, and keep all others waiting
		return fmt.Errorf("the cleaning does not get past offset %d; raise log.cleaner.dedupe.buffer.size", p.From)
	}
	return r.rewrite(p)
}

// learn reads the keys of the dirty part.
func (r *run) learn(files []*segment.Segment, from int64) error {
	for i, f := range files {
		if i+1 < len(files) && files[i+1].BaseOffset() <= from {
			continue
		}
		full := false
		if err := f.Verify(); err != nil { // a damaged base offset would pass for the newest of its key
			return damaged(f, err)
		}
		err := f.Batches(max(from, f.BaseOffset()), func(b record.Batch) (bool, error) {
			if err := r.pace.spend(len(b)); err != nil {
				return false, err
			}
			more, err := r.round.Learn(b)
			full = !more
			return more, err
		})
		if err != nil {
			return damaged(f, err)
		}
		if full {
			break
		}
	}
	r.done.End = r.round.Learned()
	return nil
}

// rewrite replaces the segments below the new end, one group after the other. The first
// error ends the cleaning, because a tombstone may go only after everything that it
// deletes.
func (r *run) rewrite(p Plan) error {
	segs, files, end := r.view.Segments[:p.Segments], r.view.Files, p.To
	if full := slices.IndexFunc(segs, func(s Segment) bool { return s.BaseOffset >= r.done.End }); full >= 0 {
		segs, end = segs[:full], segs[full].BaseOffset // the map has no room for the rest
	}
	for len(segs) > 0 {
		n := 1
		if !r.single {
			n = Group(segs, end, r.view.SegmentBytes)
		}
		if err := r.replace(files[:n]); err != nil {
			return err
		}
		segs, files = segs[n:], files[n:]
	}
	r.log.SetCleaned(r.view, r.done.End)
	return nil
}

// replace writes what is left of old into one new segment, and puts it in their place.
func (r *run) replace(old []*segment.Segment) error {
	fresh, err := r.log.CreateCleaned(old)
	if err != nil {
		return err
	}
	if err := r.copy(old, fresh); err != nil {
		return errors.Join(err, fresh.Remove())
	}
	if err := r.log.Replace(r.view, old, fresh); err != nil {
		return err
	}
	for _, s := range old {
		r.done.ReadBytes += s.Size()
	}
	r.done.WrittenBytes += fresh.Size()
	return nil
}

// chunkBytes is how much one write appends to the new segment. After each write, the
// kernel begins to bring the chunk to the disk. Otherwise the next fsync for a producer
// would have to wait for the whole segment.
const chunkBytes = 1 << 20

// copy fills the new segment and fsyncs it.
func (r *run) copy(old []*segment.Segment, fresh *segment.Segment) error {
	for _, s := range old {
		if err := s.Verify(); err != nil { // reads would trust the copy
			return damaged(s, err)
		}
		err := s.Batches(s.BaseOffset(), func(b record.Batch) (bool, error) {
			if err := r.pace.spend(len(b)); err != nil {
				return false, err
			}
			var aborted *index.AbortedTxn
			var err error
			if r.buf, aborted, err = r.round.Rewrite(r.buf, b); err != nil {
				return false, err
			}
			if aborted != nil {
				if err := fresh.AppendAborted(*aborted); err != nil {
					return false, err
				}
			}
			if len(r.buf) < chunkBytes {
				return true, nil
			}
			return true, r.flush(fresh)
		})
		if err != nil {
			return damaged(s, err)
		}
	}
	r.buf = r.round.EndSegment(r.buf)
	if err := r.flush(fresh); err != nil {
		return err
	}
	if err := fresh.Seal(); err != nil {
		return err
	}
	return fresh.Sync()
}

func (r *run) flush(fresh *segment.Segment) error {
	if len(r.buf) == 0 {
		return nil
	}
	err := r.pace.spend(len(r.buf))
	if err == nil {
		err = fresh.Append(r.buf)
	}
	fresh.WriteOut()
	r.buf = r.buf[:0]
	return err
}

// damaged names the segment if err means that it cannot be read.
func damaged(s *segment.Segment, err error) error {
	if errors.Is(err, segment.ErrCorrupt) || errors.Is(err, record.ErrCorrupt) || errors.Is(err, record.ErrTooLarge) {
		return &damage{s.BaseOffset(), err}
	}
	return err
}
