package compare

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io"
	"maps"
	"slices"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// keyHash stands for a key, which may be large. Producers choose keys, so they must not be able to make two collide.
type keyHash [16]byte

// lastRecord is the last committed record of a key on one side. The zero value means that there is none.
type lastRecord struct {
	offset   int64
	hasValue bool
}

// lastRecords has the last records of keys: first at the source, then in the copy.
type lastRecords map[keyHash][2]lastRecord

var errTooManyKeys = errors.New("too many keys")

// keys compares the last value of each key. If there are more keys than it may hold, it splits them by their hashes,
// and reads the logs for each part.
func (c *comparison) keys() error {
	type part struct{ bits, prefix uint64 }
	for parts := []part{{}}; len(parts) > 0; {
		p := parts[0]
		parts = parts[1:]
		err := c.someKeys(func(h keyHash) bool { return binary.BigEndian.Uint64(h[:])>>(64-p.bits) == p.prefix })
		if errors.Is(err, errTooManyKeys) && p.bits < 32 {
			for i := range uint64(4) {
				parts = append(parts, part{bits: p.bits + 2, prefix: p.prefix<<2 | i})
			}
		} else if err != nil {
			return err
		}
	}
	return nil
}

func (c *comparison) someKeys(wanted func(keyHash) bool) error {
	end := min(c.Stable, c.Source.End, c.Copy.End)
	last := lastRecords{}
	sides := []Side{c.Source, c.Copy}
	for i, side := range sides {
		err := c.eachKey(side, c.Options.First, end, func(h keyHash, r record.Record) error {
			if !wanted(h) {
				return nil
			}
			both := last[h]
			both[i] = lastRecord{offset: r.Offset, hasValue: r.Value != nil}
			last[h] = both
			if len(last) > c.MaxKeys {
				return errTooManyKeys
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	c.Keys += int64(len(last))
	maps.DeleteFunc(last, func(_ keyHash, both [2]lastRecord) bool { return c.sameValue(both[0], both[1]) })
	// Both logs have gone on meanwhile, and compaction may have removed a record in favour of one beyond the end.
	for _, side := range sides {
		if len(last) == 0 {
			break
		}
		stable, err := side.Stable()
		if err != nil {
			return err
		}
		err = c.eachKey(side, end, stable, func(h keyHash, _ record.Record) error {
			delete(last, h)
			return nil
		})
		if err != nil {
			return err
		}
	}
	c.listKeys(last)
	return nil
}

// sameValue reports whether two last records leave their key with the same value. Records at the same offset have
// been compared before, and what retention has taken on one side cannot be.
func (c *comparison) sameValue(a, b lastRecord) bool {
	return a == b || !a.hasValue && !b.hasValue || max(a.offset, b.offset) < c.Removed
}

func (c *comparison) listKeys(last lastRecords) {
	var found []Difference
	for _, both := range last {
		source := both[0]
		copied := both[1]
		if source.hasValue && source.offset >= copied.offset {
			found = append(found, Difference{Kind: KeyMissing, First: source.offset})
		} else {
			found = append(found, Difference{Kind: KeyNotDeleted, First: copied.offset})
		}
	}
	slices.SortFunc(found, func(a, b Difference) int { return cmp.Compare(a.First, b.First) })
	for _, d := range found {
		c.Add(d.Kind, d.First, 1)
	}
}

// eachKey calls do for the committed records of a side that have a key, from first up to end.
func (c *comparison) eachKey(side Side, first, end int64, do func(keyHash, record.Record) error) error {
	log := side.Open(first, end)
	for {
		b, err := log.Next()
		c.Removed = max(c.Removed, log.Start())
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if b.IsControl() || b.Aborted {
			continue
		}
		for r, err := range b.Records(record.DefaultDecompressLimitBytes) {
			if err != nil {
				return &DamageError{Offset: b.BaseOffset(), Err: err}
			}
			if r.Key == nil || r.Offset < first || r.Offset >= end {
				continue
			}
			sum := sha256.Sum256(r.Key)
			if err := do(keyHash(sum[:]), r); err != nil {
				return err
			}
		}
	}
}
