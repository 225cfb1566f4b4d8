package points

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/storage/objstore"
	"github.com/tidemark-io/tidemark/internal/node/storage/tier"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// DamagedObject is an object that is missing, or is not what was written.
type DamagedObject struct {
	Key string `json:"key"`
	Why string `json:"why"`
}

func damagedObject(key string, err error) DamagedObject {
	if errors.Is(err, objstore.ErrNotFound) {
		return DamagedObject{Key: key, Why: "it is missing"}
	}
	for inner := err; errors.Is(inner, tier.ErrDamaged) && errors.Unwrap(inner) != nil; inner = errors.Unwrap(inner) {
		err = inner // without the key in front
	}
	return DamagedObject{Key: key, Why: err.Error()}
}

// Gap is a range of offsets whose records the bucket has lost. End is exclusive.
type Gap struct {
	Key       types.PartitionKey
	From, End int64
}

// Damage is what a point has lost.
type Damage struct {
	Objects []DamagedObject
	Gaps    []Gap
}

// Add adds other to d.
func (d *Damage) Add(other Damage) {
	d.Objects = append(d.Objects, other.Objects...)
	d.Gaps = append(d.Gaps, other.Gaps...)
}

// Walk reads the pieces of some rows of a point. The calls for one row come in the order of its offsets, from Row.From to
// Row.End. Those for different rows are mixed.
type Walk struct {
	Rows []*tier.Row
	// Skip has ranges that count as lost, also if their objects are whole again.
	Skip []Gap
	// Batches gets whole batches that follow each other, and Gap the ranges that are lost. The first batch of a row may
	// begin below Row.From. The bytes are valid until the call returns. Either function may be nil.
	Batches func(row *tier.Row, batches []byte) error
	Gap     func(row *tier.Row, gap Gap) error
	// Progress, unless it is nil, is told how many of the packs are read.
	Progress func(done, total int64)
}

// walker is a Walk under way.
type walker struct {
	Walk
	cursors map[types.PartitionKey]*cursor
	buffer  bytes.Buffer
	damage  Damage
}

type cursor struct {
	row  *tier.Row
	next int64
	skip []Gap
}

// Walk reads the packs of a point once, in their order. It names damaged objects only if the rows have a gap.
func (b Bucket) Walk(ctx context.Context, p *tier.Point, walk Walk) (Damage, error) {
	w := &walker{Walk: walk, cursors: make(map[types.PartitionKey]*cursor, len(walk.Rows))}
	rows := make([]tier.Row, len(walk.Rows))
	for i, row := range walk.Rows {
		w.cursors[row.Key] = &cursor{row: row, next: row.From()}
		rows[i] = *row
	}
	for _, gap := range walk.Skip {
		if c := w.cursors[gap.Key]; c != nil {
			c.skip = append(c.skip, gap)
		}
	}
	if err := w.readUploads(ctx, b, tier.NeededUploads(p.Uploads, rows)); err != nil {
		return Damage{}, err
	}
	for _, row := range walk.Rows {
		if err := w.reach(w.cursors[row.Key], row.End); err != nil {
			return Damage{}, err
		}
	}
	if len(w.damage.Gaps) == 0 {
		return Damage{}, nil
	}
	return w.damage, nil
}

func (w *walker) readUploads(ctx context.Context, b Bucket, uploads []tier.Upload) error {
	var done, total int64
	for _, u := range uploads {
		total += int64(u.Packs)
	}
	for _, u := range uploads {
		for n := range u.Packs {
			if err := w.readPack(ctx, b, u.PackName(n)); err != nil {
				return err
			}
			done++
			if w.Progress != nil {
				w.Progress(done, total)
			}
		}
	}
	return nil
}

// readPack begins again after an error of the store. The cursors then pass over the pieces that were read before.
func (w *walker) readPack(ctx context.Context, b Bucket, name string) error {
	key := tier.PackFolder(b.ClusterID) + name
	var read packResult
	err := Retry(ctx, func() error {
		body, err := b.Store.Get(ctx, key, 0, objstore.ToEnd)
		if err != nil {
			return err
		}
		defer body.Close()
		return w.readPieces(body, name, &read)
	})
	if IsDamage(err) {
		read.damage = err
	} else if err != nil {
		return fmt.Errorf("read %s: %w", key, err)
	}
	if read.damage != nil {
		w.damage.Objects = append(w.damage.Objects, damagedObject(key, read.damage))
	}
	return read.refusal
}

// packResult has the errors of a pack that another request would not mend.
type packResult struct {
	damage  error // of a piece
	refusal error // of a function of the Walk
}

func (w *walker) readPieces(body io.Reader, name string, result *packResult) error {
	index, err := w.readIndex(body, name)
	if err != nil {
		return err
	}
	pieces := index.Pieces
	for len(pieces) > 0 && !w.wants(pieces[len(pieces)-1]) {
		pieces = pieces[:len(pieces)-1]
	}
	for _, piece := range pieces {
		batches, err := w.next(body, int64(piece.SizeBytes))
		if err != nil {
			return err
		}
		if !w.wants(piece) {
			continue
		}
		if err := piece.Verify(batches); err != nil {
			result.damage = err
		} else if result.refusal = w.deliver(piece, batches); result.refusal != nil {
			return nil
		}
	}
	return nil
}

func (w *walker) readIndex(body io.Reader, name string) (*tier.PackIndex, error) {
	prefix, err := w.next(body, tier.PackPrefixBytes)
	if err != nil {
		return nil, err
	}
	sizeBytes, err := tier.PackIndexBytes(prefix)
	if err != nil {
		return nil, err
	}
	data, err := w.next(body, sizeBytes)
	if err != nil {
		return nil, err
	}
	index, err := tier.DecodePackIndex(data)
	if err == nil && index.Name != name {
		err = fmt.Errorf("%w: it has the content of another pack", tier.ErrDamaged)
	}
	return index, err
}

// next returns the next bytes of an object. The buffer grows with the bytes that arrive.
func (w *walker) next(body io.Reader, sizeBytes int64) ([]byte, error) {
	return readExactly(&w.buffer, body, sizeBytes)
}

func readExactly(buffer *bytes.Buffer, body io.Reader, sizeBytes int64) ([]byte, error) {
	buffer.Reset()
	n, err := buffer.ReadFrom(io.LimitReader(body, sizeBytes))
	if err == nil && n < sizeBytes {
		err = fmt.Errorf("%w: it is cut short", tier.ErrDamaged)
	}
	return buffer.Bytes(), err
}

func (w *walker) wants(piece tier.Piece) bool {
	c := w.cursors[piece.Key]
	if c == nil || piece.Base != c.row.Base || piece.End <= c.next || piece.End > c.row.End {
		return false
	}
	return !slices.ContainsFunc(c.skip, func(g Gap) bool { return piece.From < g.End && g.From < piece.End })
}

// deliver leaves out the batches that the log start or the slices have passed since the piece was written.
func (w *walker) deliver(piece tier.Piece, batches []byte) error {
	c := w.cursors[piece.Key]
	if err := w.reach(c, piece.From); err != nil {
		return err
	}
	passedBytes := 0
	for batch, err := range record.Batches(batches) {
		if err != nil {
			return fmt.Errorf("a piece with the right checksum has no batch at offset %d: %w", c.next, err)
		}
		if batch.NextOffset() > c.next {
			break
		}
		passedBytes += len(batch)
	}
	c.next = piece.End
	if passedBytes == len(batches) || w.Batches == nil {
		return nil
	}
	return w.Batches(c.row, batches[passedBytes:])
}

// reach reports a gap if the pieces so far end below offset.
func (w *walker) reach(c *cursor, offset int64) error {
	if offset <= c.next {
		return nil
	}
	gap := Gap{Key: c.row.Key, From: c.next, End: offset}
	c.next = offset
	w.damage.Gaps = append(w.damage.Gaps, gap)
	if w.Gap == nil {
		return nil
	}
	return w.Gap(c.row, gap)
}
