package server

import (
	"context"
	"fmt"
	"time"

	"github.com/tidemark-io/tidemark/internal/bucket/objstore"
	"github.com/tidemark-io/tidemark/internal/extension/tiering"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/replica/transit"
	"github.com/tidemark-io/tidemark/internal/node/storage/remote"
	"github.com/tidemark-io/tidemark/internal/node/telemetry"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// tieredClusterTimeout bounds the wait for the newest metadata. The caller tries again.
const tieredClusterTimeout = 30 * time.Second

// openStore checks the bucket's URL and keys. It makes no request, so a store that is down does not hold up the start.
func (b *brokerRole) openStore(context.Context) (err error) {
	if b.cfg.Remote.URL == "" {
		b.store = objstore.Failing(remote.ErrNoStore)
		return nil
	}
	if b.store, err = b.newStore(); err != nil {
		return err
	}
	if b.dryRun != nil {
		b.store = objstore.Failing(remote.ErrNoStore)
	}
	return nil
}

func (s *base) newStore() (objstore.Store, error) {
	cfg := s.cfg.Remote
	store, err := objstore.Open(objstore.Options{URL: cfg.URL, AccessKey: cfg.AccessKey, SecretKey: cfg.SecretKey, Role: cfg.Role})
	if err != nil {
		return nil, fmt.Errorf("remote.log.storage.url: %w", err)
	}
	return store, nil
}

// openRemote prepares tiered storage.
func (b *brokerRole) openRemote() {
	cfg := b.cfg.Remote
	o := remote.Options{
		Store: b.store, ClusterID: b.dirs.ClusterID, Config: cfg, Metadata: tieredMetadata{b}, TrustedMs: b.agreement.TrustedMs, Logger: b.log,
	}
	if cfg.URL != "" && b.dryRun == nil {
		o.Lease = &remote.LeaseOptions{NodeID: b.cfg.NodeID, Holder: b.incarnation.String(), Vouch: b.agreement.Vouch}
	}
	b.remote = remote.New(o)
	b.store = b.remote.Store()
	b.onRelease(stopBackgroundWork, infallible(b.remote.Cancel))
	if o.Lease != nil {
		b.remover = b.remote.StartRemover(b.tieredCluster)
		b.remote.WatchBucket()
		go b.protectBucket()
	}
	b.collect(func(m *telemetry.Registry) {
		m.CollectTieredPartitions(b.tieredSamples)
		if cfg.URL != "" {
			m.CollectTieredStore(func() telemetry.TieredStoreSample { return telemetry.TieredStoreSample(b.remote.Stats()) })
		}
	})
}

// newTransit prepares replication through the bucket.
func (b *brokerRole) newTransit() *transit.Service {
	o := transit.Options{Store: b.store, ClusterID: b.dirs.ClusterID, NodeID: b.cfg.NodeID, BudgetBytes: b.cfg.Memory.PackBytes, Logger: b.log}
	if b.cfg.Remote.URL != "" && b.dryRun == nil {
		o.Keep = func() time.Duration { return time.Duration(b.remote.Config().DeleteDelayMs) * time.Millisecond }
		o.SweepsAll = func() bool { return b.isLowestLiveBroker(b.loader.Image()) }
	}
	return transit.New(o)
}

func (b *brokerRole) isLowestLiveBroker(im *image.Image) bool {
	for broker := range im.Cluster.All() { // by id
		if !broker.Fenced {
			return broker.ID == b.cfg.NodeID
		}
	}
	return false
}

// markDeletedFolders follows the metadata from the start, because only then does it see the records that are replayed.
func (b *brokerRole) markDeletedFolders(d *image.Delta, _ *image.Image) {
	if b.remover != nil {
		b.remover.Mark(d.RemovedTieringIDs())
	}
}

// tieredCluster asks the controller first. A broker that is cut off must not remove anything on its old metadata.
func (b *brokerRole) tieredCluster(ctx context.Context) (remote.Cluster, error) {
	ctx, cancel := context.WithTimeout(ctx, tieredClusterTimeout)
	defer cancel()
	im, err := b.newestImage(ctx)
	if err != nil {
		return remote.Cluster{}, err
	}
	cluster := remote.Cluster{IDs: map[string]bool{}, Removes: b.isLowestLiveBroker(im)}
	for r, values := range im.Configs.All() {
		if id := values[tiering.IDSetting]; r.Type == image.ResourceTopic && id != "" {
			cluster.IDs[id] = true
		}
	}
	return cluster, nil
}

func (b *brokerRole) tieredSamples() map[types.TopicPartition]telemetry.TieredSample {
	samples := map[types.TopicPartition]telemetry.TieredSample{}
	for _, p := range b.remote.Partitions() {
		report, leads := p.Report()
		samples[p.TopicPartition()] = telemetry.TieredSample{Report: report, Leads: leads}
	}
	return samples
}
