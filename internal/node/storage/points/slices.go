package points

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/storage/objstore"
	"github.com/tidemark-io/tidemark/internal/node/storage/tier"
)

// A row has only the log start and the last tiered batch. This file finds the slices between them.

// Slices are the whole slices of a row, in their order.
type Slices struct {
	Folder string
	Whole  []tier.Slice
	// Last is the last batch of those, or zero. If slices at the end are lost, the pieces may have their records: put it into
	// Row.Tiered before a Walk.
	Last tier.Mark
	// Damage has the gaps below Last.
	Damage Damage
}

// FindSlices reads and checks all slices of a row.
func (b Bucket) FindSlices(ctx context.Context, row *tier.Row) (*Slices, error) {
	found := &Slices{Folder: tier.PartitionFolder(tier.TopicFolder(b.ClusterID, row.TieredID), row.Key.Partition)}
	if !row.HasSlices() {
		return found, nil
	}
	named, unread, err := b.nameSlices(ctx, found.Folder, row)
	if err != nil {
		return nil, err
	}
	next := row.Start
	var buffer bytes.Buffer
	for _, s := range named {
		key, last, err := b.checkSlice(ctx, found.Folder, s, &buffer)
		if err == nil && s.End == row.Tiered.End && !last.Matches(row.Tiered) {
			return b.ofAnotherHistory(found.Folder, key), nil
		}
		if IsDamage(err) {
			found.Damage.Objects = append(found.Damage.Objects, damagedObject(key, err))
			continue
		}
		if err != nil {
			return nil, err
		}
		if s.Base > next {
			found.Damage.Gaps = append(found.Damage.Gaps, Gap{Key: row.Key, From: next, End: s.Base})
		}
		found.Whole = append(found.Whole, s)
		found.Last = last
		next = s.End
	}
	if len(found.Damage.Gaps) > 0 || next < row.Tiered.End {
		found.Damage.Objects = append(found.Damage.Objects, unread...)
		if len(found.Damage.Objects) == 0 {
			found.Damage.Objects = []DamagedObject{{Key: found.Folder, Why: "slices are missing from it"}}
		}
	}
	return found, nil
}

// ofAnotherHistory returns no slices, because nothing tells where the two histories have parted.
func (Bucket) ofAnotherHistory(folder, key string) *Slices {
	return &Slices{Folder: folder, Damage: Damage{Objects: []DamagedObject{{Key: key, Why: "it has other records than the point"}}}}
}

// nameSlices takes the slices from the newest manifest. Those that it has dropped since the point, or all if it is lost, are
// found by their metas. unread has the metas among them that are damaged.
func (b Bucket) nameSlices(ctx context.Context, folder string, row *tier.Row) (named []tier.Slice, unread []DamagedObject, err error) {
	manifest, err := b.newestManifest(ctx, folder)
	if err != nil {
		return nil, nil, err
	}
	below := int64(math.MaxInt64)
	if len(manifest.Slices) > 0 && manifest.End() >= row.Tiered.End {
		named = manifest.Slices
		below = manifest.FirstOffset()
	}
	if below > row.Start {
		var dropped []tier.Slice
		if dropped, unread, err = b.slicesByMetas(ctx, folder, min(below, row.Tiered.End)); err != nil {
			return nil, nil, err
		}
		named = slices.Concat(dropped, named)
	}
	return slices.DeleteFunc(named, func(s tier.Slice) bool { return s.End <= row.Start || s.End > row.Tiered.End }), unread, nil
}

// newestManifest returns an empty one if there is none, or if it is damaged or has just been replaced.
func (b Bucket) newestManifest(ctx context.Context, folder string) (*tier.Manifest, error) {
	entries, err := b.list(ctx, folder+tier.ManifestFolder)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, e := range entries {
		names = append(names, e.Name)
	}
	name, found := tier.ParseListing(names).NewestManifest()
	if !found {
		return &tier.Manifest{}, nil
	}
	data, err := b.ReadObject(ctx, folder+tier.ManifestFolder+name.String())
	var manifest *tier.Manifest
	if err == nil {
		manifest, err = tier.DecodeManifest(data)
	}
	if IsDamage(err) {
		return &tier.Manifest{}, nil
	}
	return manifest, err
}

func (b Bucket) slicesByMetas(ctx context.Context, folder string, below int64) (chosen []tier.Slice, unread []DamagedObject, err error) {
	entries, err := b.list(ctx, folder)
	if err != nil {
		return nil, nil, err
	}
	var found []tier.Slice
	for _, e := range entries {
		id, isSlice := tier.ParseSliceID(e.Name)
		if !isSlice || e.Name != id.String()+tier.MetaSuffix || id.Base >= below {
			continue
		}
		data, err := b.ReadObject(ctx, folder+e.Name)
		var s tier.Slice
		if err == nil {
			_, s, err = tier.DecodeMetaAlone(data, id, writtenMs(e))
		}
		switch {
		case IsDamage(err):
			unread = append(unread, damagedObject(folder+e.Name, err))
		case err != nil:
			return nil, nil, err
		case s.End <= below:
			found = append(found, s)
		}
	}
	return tier.ChooseSlices(found), unread, nil
}

// ReadMeta returns that of a slice.
func (b Bucket) ReadMeta(ctx context.Context, folder string, s tier.Slice) (*tier.Meta, error) {
	data, err := b.ReadObject(ctx, folder+s.SliceID.String()+tier.MetaSuffix)
	if err != nil {
		return nil, err
	}
	return tier.DecodeMeta(data, s)
}

// checkSlice returns the last batch of a slice, and the key of the object that it has read last.
func (b Bucket) checkSlice(ctx context.Context, folder string, s tier.Slice, buffer *bytes.Buffer) (key string, last tier.Mark, err error) {
	meta, err := b.ReadMeta(ctx, folder, s)
	if err != nil {
		return folder + s.SliceID.String() + tier.MetaSuffix, tier.Mark{}, err
	}
	key = folder + s.SliceID.String() + tier.LogSuffix
	return key, meta.Last, b.checkBlocks(ctx, key, meta, buffer)
}

func (b Bucket) checkBlocks(ctx context.Context, key string, meta *tier.Meta, buffer *bytes.Buffer) error {
	return Retry(ctx, func() error {
		body, err := b.Store.Get(ctx, key, 0, objstore.ToEnd)
		if err != nil {
			return err
		}
		defer body.Close()
		for _, block := range meta.Blocks {
			data, err := readExactly(buffer, body, int64(block.SizeBytes))
			if err == nil {
				err = block.Verify(data)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// firstManifest is below the names of all leaders.
var firstManifest = tier.Name{Epoch: 0, Sequence: 1}

// CopySlices gives another cluster the slices of a row, with a manifest, and returns what its replicas must know of them.
// The slice after a gap covers the gap, as it would a hole from compaction.
func (b Bucket) CopySlices(ctx context.Context, row *tier.Row, found *Slices, toCluster string) (*tier.Local, error) {
	if len(found.Whole) == 0 {
		return &tier.Local{ID: row.TieredID, LogStart: row.Start}, nil
	}
	folder := tier.PartitionFolder(tier.TopicFolder(toCluster, row.TieredID), row.Key.Partition)
	manifest := &tier.Manifest{LogStart: row.Start, Last: found.Last, Epochs: tier.EpochsBelow(row.Epochs, found.Last.End)}
	next := row.Start
	var meta *tier.Meta
	var buffer bytes.Buffer
	for _, s := range found.Whole {
		var err error
		if meta, err = b.ReadMeta(ctx, found.Folder, s); err != nil {
			return nil, fmt.Errorf("read the meta of %s%s: %w", found.Folder, s.SliceID, err)
		}
		from := found.Folder + s.SliceID.String() + tier.LogSuffix
		s.Base = min(s.Base, next)
		meta.ID = s.SliceID
		to := folder + s.SliceID.String()
		err = Retry(ctx, func() error { return b.Store.Copy(ctx, from, to+tier.LogSuffix) })
		if err == nil {
			err = errors.Join(b.checkBlocks(ctx, to+tier.LogSuffix, meta, &buffer), b.WriteObject(ctx, to+tier.MetaSuffix, meta.Encode()))
		}
		if err != nil {
			return nil, fmt.Errorf("copy %s: %w", from, err)
		}
		manifest.Slices = append(manifest.Slices, s)
		next = s.End
	}
	return manifest.LocalAt(row.TieredID, meta), b.WriteObject(ctx, folder+tier.ManifestFolder+firstManifest.String(), manifest.Encode())
}
