package log

import (
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// checkOptions returns the topic's rules for records that producers send.
func checkOptions(cfg *config.TopicConfig, in *AppendInput, nowMs int64) record.ValidateOptions {
	o := record.ValidateOptions{
		Compacted:            cfg.CleanupCompact,
		TimestampBeforeMaxMs: cfg.MessageTimestampBeforeMaxMs,
		TimestampAfterMaxMs:  cfg.MessageTimestampAfterMaxMs,
		TargetCodec:          record.CodecProducer,
		MaxMessageBytes:      cfg.MaxMessageBytes,
		MaxRecordBytes:       cfg.MaxDecompressedMessageBytes,
		SegmentBytes:         cfg.SegmentBytes,
		NowMs:                nowMs,
		Origin:               in.Origin,
		ProduceVersion:       in.ProduceVersion,
		LeaderEpoch:          in.LeaderEpoch,
	}
	if cfg.MessageTimestampLogAppend {
		o.TimestampType = record.LogAppendTime
	}
	if cfg.CompressionType != "" && cfg.CompressionType != "producer" {
		if c, ok := record.ParseCodec(cfg.CompressionType); ok {
			o.TargetCodec = c
			o.Level = levelOf(cfg, c)
		}
	}
	return o
}

func levelOf(cfg *config.TopicConfig, c record.Codec) int {
	switch c {
	case record.Gzip:
		return cfg.CompressionGzipLevel
	case record.LZ4:
		return cfg.CompressionLZ4Level
	case record.Zstd:
		return cfg.CompressionZstdLevel
	}
	return record.LevelDefault
}
