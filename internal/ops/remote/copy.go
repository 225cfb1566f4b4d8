package remote

import (
	"context"
	"fmt"

	"github.com/tidemark-io/tidemark/internal/node/storage/objstore"
	"github.com/tidemark-io/tidemark/internal/node/storage/tier"
)

// Copy brings the slices of the plan to the new prefix, and then its manifests. It passes over what an earlier restore
// has copied and verified. progress may be nil.
func (r *Restore) Copy(ctx context.Context, progress func(done, total int64)) error {
	if !r.Resumes {
		if err := r.b.write(ctx, r.target.folder()+restoreObject, r.note().encode()); err != nil {
			return err
		}
	}
	m := newMeter(r.partitions, progress)
	var damage []Damage
	for i, p := range r.partitions {
		found, err := r.copySlices(ctx, p, m)
		if err != nil {
			return err
		}
		damage = append(damage, found...)
		r.Ranges[i] = p.extent()
	}
	if len(damage) > 0 {
		return &DamageError{damage}
	}
	return r.describeCopy(ctx)
}

// copySlices takes the slices that retention has removed meanwhile out of the partition's manifest.
func (r *Restore) copySlices(ctx context.Context, p *partition, m *meter) ([]Damage, error) {
	rows := p.manifest.Slices
	if len(rows) == 0 {
		return nil, nil
	}
	twin := &partition{folder: tier.PartitionFolder(r.target.folder(), p.number), manifest: p.manifest}
	had, err := r.b.sizes(ctx, twin.folder)
	if err != nil {
		return nil, err
	}
	sizes, err := r.b.sizes(ctx, p.folder)
	if err != nil {
		return nil, err
	}
	faults := make([]error, len(rows))
	err = each(ctx, len(rows), func(ctx context.Context, i int) error {
		defer m.step()
		if _, err := r.b.inspect(ctx, twin, rows[i], had); !isDamage(err) {
			return err
		}
		meta, err := r.b.inspect(ctx, p, rows[i], sizes)
		if err == nil {
			err = r.dropMeta(ctx, twin.folder, rows[i], had)
		}
		if err == nil {
			err = r.copySlice(ctx, p.folder, twin.folder, rows[i], meta)
		}
		if isDamage(err) {
			faults[i] = err
			return nil
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	damage, expired, err := r.b.confirm(ctx, p, faults)
	if len(expired) > 0 {
		start := expired[len(expired)-1].End
		p.manifest = p.manifest.StartingAt(start)
		r.warn("Partition %d begins at offset %d, because the source has deleted older records during the copy.", p.number, start)
	}
	return damage, err
}

// dropMeta deletes the meta of a faulty copy, because it would vouch for the next one. A meta that had does not list is
// the work of another run of this restore, whose topic may be in use by now.
func (r *Restore) dropMeta(ctx context.Context, folder string, s tier.Slice, had map[string]int64) error {
	if _, listed := had[metaName(s)]; !listed {
		return nil
	}
	return r.b.retry(ctx, func() error { return r.b.store.Delete(ctx, folder+metaName(s)) })
}

// copySlice returns damage only if the source has it. The producers stay behind, because their ids mean others in
// another cluster.
func (r *Restore) copySlice(ctx context.Context, from, to string, s tier.Slice, meta *tier.Meta) error {
	b := r.b
	if err := b.retry(ctx, func() error { return b.store.Copy(ctx, from+logName(s), to+logName(s)) }); err != nil {
		return err
	}
	if err := b.verifyBlocks(ctx, to+logName(s), meta); isDamage(err) {
		if err := b.verifyBlocks(ctx, from+logName(s), meta); err != nil {
			return err
		}
		return fmt.Errorf("the store has made a wrong copy of %s", from+logName(s))
	} else if err != nil {
		return err
	}
	meta.Producers = nil
	return b.write(ctx, to+metaName(s), meta.Encode())
}

// describeCopy writes the manifests and the description of the topic.
func (r *Restore) describeCopy(ctx context.Context) error {
	folder := r.target.folder()
	if err := r.checkStillOurs(ctx); err != nil {
		return err
	}
	err := each(ctx, len(r.partitions), func(ctx context.Context, i int) error {
		p := r.partitions[i]
		return r.b.write(ctx, tier.PartitionFolder(folder, p.number)+tier.ManifestFolder+copyName.String(), p.manifest.Encode())
	})
	if err != nil {
		return err
	}
	t := tier.Topic{Name: r.Topic, Partitions: r.Source.Partitions, ReplicationFactor: r.Replicas, Settings: r.Settings}
	return r.b.write(ctx, folder+tier.TopicObject, t.Encode())
}

// checkStillOurs returns an error if another command has finished or deleted the copy meanwhile.
func (r *Restore) checkStillOurs(ctx context.Context) error {
	now, err := r.b.reread(ctx, r.target)
	if err != nil {
		return err
	}
	if now.CopyOf != r.Source.String() || now.marked {
		return fmt.Errorf("another command has finished or deleted the copy %s", r.target)
	}
	return each(ctx, len(r.partitions), func(ctx context.Context, i int) error {
		p := r.partitions[i]
		sizes, err := r.b.sizes(ctx, tier.PartitionFolder(r.target.folder(), p.number))
		for _, s := range p.manifest.Slices {
			if err == nil && (sizes[logName(s)] != s.SizeBytes || sizes[metaName(s)] == 0) {
				err = fmt.Errorf("the copy %s has lost %s of partition %d: %w", r.target, s.SliceID, p.number, objstore.ErrNotFound)
			}
		}
		return err
	})
}
