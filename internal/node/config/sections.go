// Code generated from the tables of this package by "make docs". DO NOT EDIT.

package config

import "github.com/tidemark-io/tidemark/internal/extension/mirroring"

// Sections has a field for every broker setting that goes to one. Sizes are in bytes and
// times in milliseconds, unless a name says otherwise.
type Sections struct {
	Admin          AdminConfig
	Audit          AuditConfig
	Authorizer     AuthorizerConfig
	Backup         BackupConfig
	ClassicGroups  ClassicGroupsConfig
	Cleaner        CleanerConfig
	ConsumerGroups ConsumerGroupsConfig
	Controller     ControllerConfig
	Disks          DisksConfig
	Lifecycle      LifecycleConfig
	Log            LogConfig
	Mirrors        MirrorsConfig
	Moves          MovesConfig
	Network        NetworkConfig
	Offsets        OffsetsConfig
	Quorum         QuorumConfig
	Quotas         QuotasConfig
	Remote         RemoteConfig
	Replica        ReplicaConfig
	Requests       RequestsConfig
	ShareGroups    ShareGroupsConfig
	ShareState     ShareStateConfig
	Snapshots      SnapshotsConfig
	StreamsGroups  StreamsGroupsConfig
	Telemetry      TelemetryConfig
	Transactions   TransactionsConfig

	AdminConsole              string   // admin.console
	SchemaRegistry            []string // admin.console.schema.registry
	AdminListener             string   // admin.listener
	Rack                      *string  // broker.rack
	LogLevel                  string   // log.level
	ProducerExpirationCheckMs int64    // producer.id.expiration.check.interval.ms
	RegistryListener          string   // schema.registry.listener
	AllowOpen                 bool     // security.allow.open
	Transition                bool     // security.transition
}

// AdminConfig is the type of ServerConfig.Admin.
type AdminConfig struct {
	Connect          []string // admin.console.connect
	OIDCAudience     string   // admin.console.oidc.audience
	OIDCClientID     string   // admin.console.oidc.client.id
	OIDCClientSecret string   // admin.console.oidc.client.secret
	OIDCIssuer       string   // admin.console.oidc.issuer
	OIDCScopes       []string // admin.console.oidc.scopes
	RegistryLogin    string   // admin.console.schema.registry.login
	MetricsLogin     bool     // admin.metrics.login
}

// AuditConfig is the type of ServerConfig.Audit.
type AuditConfig struct {
	Events   []string // audit.log.events
	File     string   // audit.log.file
	MaxBytes int64    // audit.log.max.bytes
	MaxFiles int      // audit.log.max.files
}

// AuthorizerConfig is the type of ServerConfig.Authorizer.
type AuthorizerConfig struct {
	AllowIfNoACL bool       // allow.everyone.if.no.acl.found
	Enabled      bool       // authorizer.class.name
	Observe      bool       // authorizer.mode
	SuperUsers   Principals // super.users
}

// BackupConfig is the type of ServerConfig.Backup.
type BackupConfig struct {
	Enable      bool  // backup.enable
	IntervalMs  int64 // backup.interval.ms
	KeepMs      int64 // backup.keep.ms
	RestoreHold bool  // restore.hold
}

// ClassicGroupsConfig is the type of ServerConfig.ClassicGroups.
type ClassicGroupsConfig struct {
	InitialRebalanceDelayMs int64 // group.initial.rebalance.delay.ms
	MaxSessionTimeoutMs     int64 // group.max.session.timeout.ms
	MaxSize                 int   // group.max.size
	MinSessionTimeoutMs     int64 // group.min.session.timeout.ms
}

// CleanerConfig is the type of ServerConfig.Cleaner.
type CleanerConfig struct {
	BackoffMs         int64   // log.cleaner.backoff.ms
	DedupeBufferBytes int64   // log.cleaner.dedupe.buffer.size
	Enabled           bool    // log.cleaner.enable
	MaxMapLoad        float64 // log.cleaner.io.buffer.load.factor
	MaxBytesPerSecond float64 // log.cleaner.io.max.bytes.per.second
	Threads           int     // log.cleaner.threads
}

// ConsumerGroupsConfig is the type of ServerConfig.ConsumerGroups.
type ConsumerGroupsConfig struct {
	Assignors       []string // group.consumer.assignors
	MaxSize         int      // group.consumer.max.size
	MigrationPolicy string   // group.consumer.migration.policy
	Enabled         bool     // group.coordinator.rebalance.protocols
}

// ControllerConfig is the type of ServerConfig.Controller.
type ControllerConfig struct {
	AutoRebalance                 bool   // auto.leader.rebalance.enable
	SessionTimeoutMs              int64  // broker.session.timeout.ms
	ReplicationFactor             int    // default.replication.factor
	TokenCheckIntervalMs          int64  // delegation.token.expiry.check.interval.ms
	TokenExpiryMs                 int64  // delegation.token.expiry.time.ms
	TokenMaxLifetimeMs            int64  // delegation.token.max.lifetime.ms
	TokenSecret                   string // delegation.token.secret.key
	ImbalanceCheckIntervalSeconds int64  // leader.imbalance.check.interval.seconds
	MaxIdleIntervalMs             int64  // metadata.max.idle.interval.ms
	NumPartitions                 int    // num.partitions
	UncleanElectionIntervalMs     int64  // unclean.leader.election.interval.ms
}

// DisksConfig is the type of ServerConfig.Disks.
type DisksConfig struct {
	MinFreeBytes int64 // log.dir.min.free.bytes
	ReserveBytes int64 // log.dir.reserve.bytes
}

// LifecycleConfig is the type of ServerConfig.Lifecycle.
type LifecycleConfig struct {
	HeartbeatIntervalMs       int64 // broker.heartbeat.interval.ms
	ControlledShutdown        bool  // controlled.shutdown.enable
	ControllerSocketTimeoutMs int64 // controller.socket.timeout.ms
	RegistrationTimeoutMs     int64 // initial.broker.registration.timeout.ms
}

// LogConfig is the type of ServerConfig.Log.
type LogConfig struct {
	CordonedDirs              []string // cordoned.log.dirs
	CheckpointIntervalMs      int64    // log.flush.offset.checkpoint.interval.ms
	JournalBytes              int64    // log.journal.bytes
	RetentionCheckIntervalMs  int64    // log.retention.check.interval.ms
	RecoveryThreadsPerDataDir int      // num.recovery.threads.per.data.dir
	ProducerIDExpirationMs    int64    // producer.id.expiration.ms
	VerifyTransactions        bool     // transaction.partition.verification.enable
}

// MirrorsConfig is the type of ServerConfig.Mirrors.
type MirrorsConfig struct {
	Rate       int64  // mirror.rate
	SourcesDir string // mirror.sources.dir
}

// MovesConfig is the type of ServerConfig.Moves.
type MovesConfig struct {
	FollowerRate *int64 // follower.replication.throttled.rate
	LeaderRate   *int64 // leader.replication.throttled.rate
	DirRate      *int64 // replica.alter.log.dirs.io.max.bytes.per.second
	Rate         int64  // replication.move.rate
}

// NetworkConfig is the type of ServerConfig.Network.
type NetworkConfig struct {
	FailedLoginDelayMs           int64          // connection.failed.authentication.delay.ms
	ConnectionsMaxIdleMs         int64          // connections.max.idle.ms
	MaxConnectionCreationRate    int            // max.connection.creation.rate
	MaxConnections               int            // max.connections
	MaxConnectionsPerIP          int            // max.connections.per.ip
	MaxConnectionsPerIPOverrides map[string]int // max.connections.per.ip.overrides
	QueuedMaxRequestBytes        int64          // queued.max.request.bytes
	MaxLoginBytes                int            // sasl.server.max.receive.size
	SocketReceiveBufferBytes     int            // socket.receive.buffer.bytes
	SocketRequestMaxBytes        int            // socket.request.max.bytes
	SocketSendBufferBytes        int            // socket.send.buffer.bytes
}

// OffsetsConfig is the type of ServerConfig.Offsets.
type OffsetsConfig struct {
	AppendLingerMs           int64 // group.coordinator.append.linger.ms
	NewPartitionsEarliest    bool  // group.new.partitions.start
	MetadataMaxBytes         int   // offset.metadata.max.bytes
	CommitTimeoutMs          int64 // offsets.commit.timeout.ms
	LoadBufferSize           int   // offsets.load.buffer.size
	RetentionCheckIntervalMs int64 // offsets.retention.check.interval.ms
	RetentionMs              int64 // offsets.retention.minutes
	TopicCompressionCodec    int   // offsets.topic.compression.codec
	TopicPartitions          int   // offsets.topic.num.partitions
	TopicReplicationFactor   int   // offsets.topic.replication.factor
	TopicSegmentBytes        int   // offsets.topic.segment.bytes
}

// QuorumConfig is the type of ServerConfig.Quorum.
type QuorumConfig struct {
	AutoJoin              bool  // controller.quorum.auto.join.enable
	ElectionTimeoutMs     int64 // controller.quorum.election.timeout.ms
	FetchMaxBytes         int   // controller.quorum.fetch.max.bytes
	FetchSnapshotMaxBytes int   // controller.quorum.fetch.snapshot.max.bytes
	RequestTimeoutMs      int64 // controller.quorum.request.timeout.ms
	RetryBackoffMs        int64 // controller.quorum.retry.backoff.ms
	SegmentBytes          int   // metadata.log.segment.bytes
	SegmentMs             int64 // metadata.log.segment.ms
	RetentionBytes        int64 // metadata.max.retention.bytes
	RetentionMs           int64 // metadata.max.retention.ms
}

// QuotasConfig is the type of ServerConfig.Quotas.
type QuotasConfig struct {
	MutationSamples       int // controller.quota.window.num
	MutationSampleSeconds int // controller.quota.window.size.seconds
	Samples               int // quota.window.num
	SampleSeconds         int // quota.window.size.seconds
}

// RemoteConfig is the type of ServerConfig.Remote.
type RemoteConfig struct {
	FollowFromTieredEnd  bool     // follower.fetch.last.tiered.offset.enable
	ListOffsetsTimeoutMs int64    // remote.list.offsets.request.timeout.ms
	CacheBytes           int64    // remote.log.cache.bytes
	Conflicts            []string // remote.log.conflicts
	DeleteDelayMs        int64    // remote.log.delete.delay.ms
	CopierThreads        int      // remote.log.manager.copier.thread.pool.size
	CopyRate             int64    // remote.log.manager.copy.max.bytes.per.second
	FetchRate            int64    // remote.log.manager.fetch.max.bytes.per.second
	TaskIntervalMs       int64    // remote.log.manager.task.interval.ms
	Marker               string   // remote.log.marker
	ReaderThreads        int      // remote.log.reader.threads
	RetentionGraceMs     int64    // remote.log.retention.grace.ms
	SliceBytes           int      // remote.log.slice.bytes
	AccessKey            string   // remote.log.storage.access.key
	Role                 bool     // remote.log.storage.credentials
	SecretKey            string   // remote.log.storage.secret.key
	URL                  string   // remote.log.storage.url
	UploadIntervalMs     int64    // remote.log.upload.interval.ms
}

// ReplicaConfig is the type of ServerConfig.Replica.
type ReplicaConfig struct {
	ScrubIntervalMs                   int64  // log.scrub.interval.ms
	Fetchers                          int    // num.replica.fetchers
	FetchBackoffMs                    int64  // replica.fetch.backoff.ms
	FetchMaxBytes                     int    // replica.fetch.max.bytes
	FetchMinBytes                     int    // replica.fetch.min.bytes
	FetchResponseMaxBytes             int    // replica.fetch.response.max.bytes
	FetchWaitMaxMs                    int64  // replica.fetch.wait.max.ms
	HighWatermarkCheckpointIntervalMs int64  // replica.high.watermark.checkpoint.interval.ms
	LagTimeMaxMs                      int64  // replica.lag.time.max.ms
	Selector                          string // replica.selector.class
	SocketTimeoutMs                   int64  // replica.socket.timeout.ms
	StallTimeMaxMs                    int64  // replica.stall.time.max.ms
}

// RequestsConfig is the type of ServerConfig.Requests.
type RequestsConfig struct {
	AutoCreateTopics       bool  // auto.create.topics.enable
	DeleteTopics           bool  // delete.topic.enable
	FetchMaxBytes          int   // fetch.max.bytes
	MaxShareSessions       int   // group.share.max.share.sessions
	FetchSessionCacheSlots int   // max.incremental.fetch.session.cache.slots
	MaxPartitionSizeLimit  int   // max.request.partition.size.limit
	TimeoutMs              int64 // request.timeout.ms
}

// ShareGroupsConfig is the type of ServerConfig.ShareGroups.
type ShareGroupsConfig struct {
	MaxSize int // group.share.max.size
}

// ShareStateConfig is the type of ServerConfig.ShareState.
type ShareStateConfig struct {
	AppendLingerMs         int64 // share.coordinator.append.linger.ms
	LoadBufferSize         int   // share.coordinator.load.buffer.size
	UpdatesPerSnapshot     int   // share.coordinator.snapshot.update.records.per.snapshot
	Codec                  int   // share.coordinator.state.topic.compression.codec
	TopicMinISR            int   // share.coordinator.state.topic.min.isr
	TopicPartitions        int   // share.coordinator.state.topic.num.partitions
	TopicReplicationFactor int   // share.coordinator.state.topic.replication.factor
	TopicSegmentBytes      int   // share.coordinator.state.topic.segment.bytes
	WriteTimeoutMs         int64 // share.coordinator.write.timeout.ms
}

// SnapshotsConfig is the type of ServerConfig.Snapshots.
type SnapshotsConfig struct {
	MaxBytes      int64 // metadata.log.max.record.bytes.between.snapshots
	MaxIntervalMs int64 // metadata.log.max.snapshot.interval.ms
}

// StreamsGroupsConfig is the type of ServerConfig.StreamsGroups.
type StreamsGroupsConfig struct {
	Enabled bool // group.coordinator.rebalance.protocols
	MaxSize int  // group.streams.max.size
}

// TelemetryConfig is the type of ServerConfig.Telemetry.
type TelemetryConfig struct {
	Enabled  bool // client.telemetry.enable
	MaxBytes int  // telemetry.max.bytes
}

// TransactionsConfig is the type of ServerConfig.Transactions.
type TransactionsConfig struct {
	DeferMaxMs             int64 // add.partitions.to.txn.retry.backoff.max.ms
	HangingCheckIntervalMs int64 // transaction.abort.timed.out.transaction.cleanup.interval.ms
	MaxTimeoutMs           int64 // transaction.max.timeout.ms
	IDCheckIntervalMs      int64 // transaction.remove.expired.transaction.cleanup.interval.ms
	LoadBufferSize         int   // transaction.state.log.load.buffer.size
	TopicMinISR            int   // transaction.state.log.min.isr
	TopicPartitions        int   // transaction.state.log.num.partitions
	TopicReplicationFactor int   // transaction.state.log.replication.factor
	TopicSegmentBytes      int   // transaction.state.log.segment.bytes
	IDExpirationMs         int64 // transactional.id.expiration.ms
}

// TopicConfig holds the settings of one topic.
type TopicConfig struct {
	CleanupDelete               bool               // cleanup.policy
	CleanupCompact              bool               // cleanup.policy
	CompressionGzipLevel        int                // compression.gzip.level
	CompressionLZ4Level         int                // compression.lz4.level
	CompressionType             string             // compression.type
	CompressionZstdLevel        int                // compression.zstd.level
	KeySchemaValidation         bool               // confluent.key.schema.validation
	KeySubjects                 SubjectStrategy    // confluent.key.subject.name.strategy
	ValueSchemaValidation       bool               // confluent.value.schema.validation
	ValueSubjects               SubjectStrategy    // confluent.value.subject.name.strategy
	DeleteRetentionMs           int64              // delete.retention.ms
	Durability                  Durability         // durability
	FileDeleteDelayMs           int64              // file.delete.delay.ms
	FlushMessages               int64              // flush.messages
	FlushMs                     int64              // flush.ms
	FollowerThrottled           ThrottledReplicas  // follower.replication.throttled.replicas
	IndexIntervalBytes          int                // index.interval.bytes
	InternalSegmentBytes        int                // internal.segment.bytes
	LeaderThrottled             ThrottledReplicas  // leader.replication.throttled.replicas
	LocalRetentionBytes         int64              // local.retention.bytes
	LocalRetentionMs            int64              // local.retention.ms
	MaxCompactionLagMs          int64              // max.compaction.lag.ms
	MaxDecompressedMessageBytes int                // max.decompressed.message.bytes
	MaxMessageBytes             int                // max.message.bytes
	MessageTimestampAfterMaxMs  int64              // message.timestamp.after.max.ms
	MessageTimestampBeforeMaxMs int64              // message.timestamp.before.max.ms
	MessageTimestampLogAppend   bool               // message.timestamp.type
	MinCleanableDirtyRatio      float64            // min.cleanable.dirty.ratio
	MinCompactionLagMs          int64              // min.compaction.lag.ms
	MinInsyncReplicas           int                // min.insync.replicas
	MirrorSource                string             // mirror.source
	MirrorSourceID              mirroring.SourceID // mirror.source.id
	MirrorState                 mirroring.State    // mirror.state
	RemoteCopyLagBytes          int64              // remote.copy.lag.bytes
	RemoteCopyLagMs             int64              // remote.copy.lag.ms
	RemoteCopyDisabled          bool               // remote.log.copy.disable
	RemoteLogID                 string             // remote.log.id
	ViaBucket                   bool               // replication.path
	RetentionBytes              int64              // retention.bytes
	RetentionMs                 int64              // retention.ms
	SegmentBytes                int                // segment.bytes
	SegmentIndexBytes           int                // segment.index.bytes
	SegmentJitterMs             int64              // segment.jitter.ms
	SegmentMs                   int64              // segment.ms
	UncleanLeaderElectionEnable bool               // unclean.leader.election.enable
}
