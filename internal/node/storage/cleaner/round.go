package cleaner

import (
	"fmt"

	"github.com/tidemark-io/tidemark/internal/node/storage/index"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// Input is what a round has to know before it reads the log.
type Input struct {
	From, To int64   // the dirty part: its keys go into the map
	Live     []int64 // ids of the producers that the log remembers
	// Aborted lists the aborted transactions from the first segment up to To.
	Aborted           []index.AbortedTxn
	NowMs             int64
	DeleteRetentionMs int64
	KeepTombstones    bool // and markers, however old they are
}

// Round decides what is left of each batch. It reads the segments three times, always
// from the oldest batch to the newest:
//
//  1. Survey reads the headers. It counts the records, so that the map gets the right
//     size, and finds the newest batches of each live producer.
//  2. Learn reads the dirty part and maps each key to its newest record. When the map is
//     full, the round ends there, and the next one goes on.
//  3. Rewrite reads everything, because the clean part too holds records that the dirty
//     one has replaced, and tombstones whose time has passed.
//
// keep decides which records stay, and control decides which transaction markers stay.
type Round struct {
	in      Input
	end     int64             // records from here on are not in the map and stay; To, unless it fills up
	records int64             // in the dirty part
	live    map[int64]*newest // by producer id
	keys    *Keys
	txns    *transactions
	writer  record.Rewriter
	dropped []byte // header of the last batch, if Rewrite left it out
	epoch   int32  // the highest leader epoch that Rewrite has seen
}

// newest holds the base offsets of a producer's newest batch of records and of its newest
// marker. Both batches stay, even if no record is left in them. After a restart, the
// broker reads the producer's last sequence number and its epoch from them.
type newest struct{ data, marker int64 }

// NewRound begins a round.
func NewRound(in Input) *Round {
	r := &Round{in: in, end: in.To, live: make(map[int64]*newest, len(in.Live))}
	for _, id := range in.Live {
		r.live[id] = &newest{-1, -1}
	}
	return r
}

// Survey notes the header of a batch.
func (r *Round) Survey(b record.Batch) {
	if b.LastOffset() >= r.in.From && !b.IsControl() {
		r.records += int64(b.Count())
	}
	if n := r.live[b.ProducerID()]; n != nil && b.IsControl() {
		n.marker = b.BaseOffset()
	} else if n != nil {
		n.data = b.BaseOffset()
	}
}

// MapBytes returns the size of the memory that UseMap wants, at most limitBytes.
func (r *Round) MapBytes(limitBytes int64) int64 { return memoryFor(r.records, limitBytes) }

// UseMap sets the memory for the keys. It must be zero. load is how full the map may get,
// 0 to 1.
func (r *Round) UseMap(mem []byte, load float64) {
	r.keys = newKeys(mem, load)
	r.txns = follow(r.in.Aborted)
}

// Learn puts the keys of a batch into the map. It returns false when the map is full.
// Aborted records do not count: they replace nothing.
func (r *Round) Learn(b record.Batch) (more bool, err error) {
	if b.IsControl() {
		r.txns.marker(b)
	} else if !r.txns.data(b) && b.LastOffset() >= r.in.From {
		// A rewrite that keeps nothing shows the keys. Batch.Records would decode the headers too,
		// which can take twenty times the memory of the decompressed batch.
		full := false
		_, err := r.writer.Rewrite(nil, b, record.NoTimestamp, func(rec record.Kept) bool {
			if !full && rec.Key != nil && rec.Offset >= r.in.From && !r.keys.put(rec.Key, rec.Offset) {
				r.end, full = rec.Offset, true
			}
			return false
		})
		if err != nil {
			return false, fmt.Errorf("batch at offset %d: %w", b.BaseOffset(), err)
		}
		if full {
			return false, nil
		}
	}
	return true, nil
}

// Learned ends the second reading and begins the third one. It returns the offset up to
// which the log will be clean.
func (r *Round) Learned() (end int64) {
	r.txns = follow(r.in.Aborted)
	return r.end
}

// Rewrite appends to dst what is left of a batch. If b ends an aborted transaction, it
// also returns the entry for the transaction index of the new segment.
//
// The first batch of a leader epoch stays, if only as an empty one. Followers and recovery learn
// from it where the epoch before has ended. With a later end, a replica that was away would keep
// records of that epoch which were never committed.
func (r *Round) Rewrite(dst []byte, b record.Batch) ([]byte, *index.AbortedTxn, error) {
	before := len(dst)
	var aborted *index.AbortedTxn
	var err error
	if b.IsControl() {
		dst, aborted, err = r.control(dst, b)
	} else {
		dst, err = r.data(dst, b)
	}
	if err != nil {
		return dst, nil, fmt.Errorf("batch at offset %d: %w", b.BaseOffset(), err)
	}
	if len(dst) == before && b.PartitionLeaderEpoch() > r.epoch {
		dst = record.AppendEmpty(dst, b)
	}
	r.epoch = max(r.epoch, b.PartitionLeaderEpoch())
	r.dropped = r.dropped[:0]
	if len(dst) == before {
		r.dropped = append(r.dropped, b[:record.HeaderSize]...)
	}
	return dst, aborted, nil
}

// EndSegment appends to dst the last batch of the new segment without its records, if
// Rewrite left it out. The new segment then ends at the same offset as the old ones. So
// consumers reach the end of the log, and a start that completes an interrupted swap
// knows exactly which segments the new one replaces.
func (r *Round) EndSegment(dst []byte) []byte {
	if len(r.dropped) == 0 {
		return dst
	}
	dst = record.AppendEmpty(dst, r.dropped)
	r.dropped = r.dropped[:0]
	return dst
}

func (r *Round) data(dst []byte, b record.Batch) ([]byte, error) {
	before := len(dst)
	if !r.txns.data(b) {
		expired, horizonMs := r.horizon(b)
		var err error
		dst, err = r.writer.Rewrite(dst, b, horizonMs, func(k record.Kept) bool { return r.keep(k, expired) })
		if err != nil {
			return dst, err
		}
	}
	if n := r.live[b.ProducerID()]; len(dst) == before && n != nil && n.data == b.BaseOffset() {
		dst = record.AppendEmpty(dst, b)
	}
	return dst, nil
}

// keep reports whether a record stays. expired means that the time of the tombstones in
// its batch has passed.
func (r *Round) keep(k record.Kept, expired bool) bool {
	if k.Offset >= r.end {
		return true
	}
	if k.Key == nil {
		return false // nothing can ever replace it; producers may not write such records
	}
	if newest, ok := r.keys.newest(k.Key); ok && k.Offset < newest {
		return false
	}
	return !k.Tombstone || !expired
}

// foreverMs bounds delete.retention.ms, so that neither the horizon overflows nor the
// timestamps of the records, which are stored as differences to it.
const foreverMs = 1 << 60

// horizon reports whether the tombstones or the marker of a batch may be removed now.
// They may when the batch's delete horizon has passed. The first cleaning of the batch
// sets that time. In that cleaning, horizonMs is the time to set. In later ones it is
// NoTimestamp.
//
// The horizon lies delete.retention.ms after the cleaning that removes the records which
// the tombstones delete. So a consumer that has read such a record has that long to read
// the tombstone too.
//
// At or above From, horizon ignores a horizon that the batch already has. It was set by
// the cleaner of another replica, or by a cleaning that this log does not remember. The
// deleted records may still be in this log, so the time must begin again.
func (r *Round) horizon(b record.Batch) (passed bool, horizonMs int64) {
	if b.HasDeleteHorizon() && b.LastOffset() < r.in.From {
		return r.in.NowMs >= b.BaseTimestamp() && !r.in.KeepTombstones, record.NoTimestamp
	}
	return false, r.in.NowMs + min(r.in.DeleteRetentionMs, foreverMs)
}

// control handles a transaction marker. It stays as long as the log has a batch of its
// transaction, and for delete.retention.ms after that. A read_committed consumer that has
// read an aborted record ignores the producer until it reads the marker, so the marker
// must outlive the records.
func (r *Round) control(dst []byte, b record.Batch) ([]byte, *index.AbortedTxn, error) {
	needed, aborted := r.txns.marker(b)
	if needed {
		return append(dst, b...), aborted, nil
	}
	passed, horizonMs := r.horizon(b)
	if n := r.live[b.ProducerID()]; passed && (n == nil || n.marker != b.BaseOffset()) {
		return dst, nil, nil
	}
	dst, err := r.writer.Rewrite(dst, b, horizonMs, func(record.Kept) bool { return true })
	return dst, nil, err
}
