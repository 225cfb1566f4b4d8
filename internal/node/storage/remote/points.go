package remote

import (
	"context"
	"errors"
	"math"
	"sync"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/objstore"
	"github.com/tidemark-io/tidemark/internal/node/storage/points"
	"github.com/tidemark-io/tidemark/internal/node/storage/tier"
)

// While backup.enable is on, restore points name slices too. This file keeps those in the bucket, whatever has dropped
// them: retention, DeleteRecords, or the deletion of their topic.

// intervalsPerReading is for how many intervals of the points a reading of their needs counts. An old one only keeps more.
const intervalsPerReading = 10

// pointNeeds is the last reading.
type pointNeeds struct {
	mu     sync.Mutex
	needs  *points.SliceNeeds
	readAt time.Time
}

// ReconfigureBackup applies the settings of the restore points.
func (s *Service) ReconfigureBackup(cfg config.BackupConfig) { s.backup.Store(&cfg) }

// readNeeds returns nil, and makes no request, while backup.enable is off.
func (s *Service) readNeeds(ctx context.Context) (*points.SliceNeeds, error) {
	cfg := s.backup.Load()
	if cfg == nil || !cfg.Enable {
		return nil, nil
	}
	last := &s.pointNeeds
	last.mu.Lock()
	needs := last.needs
	isFresh := time.Since(last.readAt).Milliseconds() < intervalsPerReading*cfg.IntervalMs
	if needs != nil && !isFresh {
		last.readAt = time.Now() // the other partitions go by the old reading meanwhile
	}
	last.mu.Unlock()
	if needs != nil && isFresh {
		return needs, nil
	}
	needs, err := points.Bucket{Store: s.store, ClusterID: s.clusterID}.ReadSliceNeeds(ctx)
	if err != nil {
		return nil, err
	}
	last.mu.Lock()
	defer last.mu.Unlock()
	last.needs = needs
	last.readAt = time.Now()
	return needs, nil
}

// neededFrom returns the offset above which a point may need the dropped slices of a partition.
func (p *Partition) neededFrom(ctx context.Context) (int64, error) {
	needs, err := p.s.readNeeds(ctx)
	switch {
	case err != nil:
		return 0, err
	case needs == nil:
		return math.MaxInt64, nil
	}
	return needs.From(p.id, p.tp.Partition), nil
}

// Marker returns the key of the bucket's marker, and gives the cluster one if it has none.
func (s *Service) Marker(ctx context.Context) (string, error) {
	if err := s.ensureMarker(ctx); err != nil {
		return "", err
	}
	key := s.markerKey()
	if key == "" {
		return "", errors.New("the controller has not stored " + config.MarkerSetting + " yet")
	}
	return key, s.checkMarker(ctx)
}

// HasMarker returns nil if this broker's bucket has the marker that another broker has named.
func (s *Service) HasMarker(ctx context.Context, key string) error {
	_, err := objstore.ReadAll(ctx, s.store, key, tier.MaxTopicBytes)
	if errors.Is(err, objstore.ErrNotFound) {
		return wrongBucket(key)
	}
	return err
}
