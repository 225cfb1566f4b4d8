package telemetry

import (
	"github.com/tidemark-io/tidemark/internal/extension/tiering"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Tiered storage.
var (
	tieredOverdue = define("tidemark_tiered_overdue_seconds", gauge,
		"How long an upload to tiered storage has been overdue, by cause: busy, open transaction, store fails, damaged,"+
			" fenced, disagrees or local error. It is 0 if no upload is due but other work on the bucket fails, as can "+
			"happen on a follower. Without a problem the series is absent.",
		"topic", "partition", "cause")
	tieredWaiting = define("tidemark_tiered_waiting_bytes", gauge,
		"Bytes of a tiered partition that the bucket does not have yet. Reported by the leader.", "topic", "partition")
	tieredRemote = define("tidemark_tiered_remote_bytes", gauge,
		"Bytes of a partition in the bucket. Reported by the leader.", "topic", "partition")
	tieredReadsFail = define("tidemark_tiered_reads_failing", gauge,
		"1 if a read from the bucket has failed within a minute: store fails, damaged or local error. Otherwise absent.",
		"topic", "partition", "cause")
	tieredUploaded   = define("tidemark_tiered_uploaded_bytes_total", counter, "Bytes of record batches written to the bucket.")
	tieredDownloaded = define("tidemark_tiered_downloaded_bytes_total", counter, "Bytes of record batches read from the bucket.")
	tieredCache      = define("tidemark_tiered_cache_bytes", gauge,
		"Memory used to cache bucket reads. remote.log.cache.bytes limits it.")
)

// TieredSample describes a replica of a tiered partition.
type TieredSample struct {
	tiering.Report
	Leads bool
}

// TieredStoreSample describes the traffic of a broker with its bucket.
type TieredStoreSample struct{ UploadedBytes, DownloadedBytes, CacheBytes int64 }

// CollectTieredPartitions registers a collector for the replicas of tiered partitions.
func (r *Registry) CollectTieredPartitions(read func() map[types.TopicPartition]TieredSample) {
	metrics := []*metric{tieredOverdue, tieredWaiting, tieredRemote, tieredReadsFail}
	r.onScrape(metrics, nil, func(emit func(*metric, float64, ...string)) {
		for tp, s := range read() {
			partition := partitionLabel(tp.Partition)
			if s.Cause != "" {
				emit(tieredOverdue, float64(s.OverdueMs)/1000, tp.Topic, partition, string(s.Cause))
			}
			if s.ReadCause != "" {
				emit(tieredReadsFail, 1, tp.Topic, partition, string(s.ReadCause))
			}
			if s.Leads && s.WaitingBytes != tiering.Unknown {
				emit(tieredWaiting, float64(s.WaitingBytes), tp.Topic, partition)
			}
			if s.Leads && s.RemoteBytes != tiering.Unknown {
				emit(tieredRemote, float64(s.RemoteBytes), tp.Topic, partition)
			}
		}
	})
}

// CollectTieredStore registers a collector for the bucket of a broker that has one.
func (r *Registry) CollectTieredStore(read func() TieredStoreSample) {
	r.onScrape([]*metric{tieredUploaded, tieredDownloaded, tieredCache}, nil, func(emit func(*metric, float64, ...string)) {
		s := read()
		emit(tieredUploaded, float64(s.UploadedBytes))
		emit(tieredDownloaded, float64(s.DownloadedBytes))
		emit(tieredCache, float64(s.CacheBytes))
	})
}
