package cleaner

import (
	"maps"
	"time"
)

// Stats describe the cleaner at one moment, for metrics.
type Stats struct {
	// DirtiestRatio is the largest dirty share of any log. LateMs is how long ago the oldest
	// dirty record reached max.compaction.lag.ms. Both were measured at LastLook, when the
	// cleaner last went through all logs.
	DirtiestRatio float64
	LateMs        int64
	LastLook      time.Time
	// Failed is how many logs could not be cleaned, and FailedBytes what is dirty there.
	Failed      int
	FailedBytes int64
	// LongestRun and MapShare are the largest values since the start.
	LongestRun time.Duration
	MapShare   float64
	Topics     map[string]TopicStats
}

// TopicStats count what the cleaner did in the logs of one topic.
type TopicStats struct{ Runs, ReadBytes, WrittenBytes int64 }

func (s *Stats) add(topic string, done Result, took time.Duration) {
	s.LongestRun, s.MapShare = max(s.LongestRun, took), max(s.MapShare, done.MapShare)
	t := s.Topics[topic]
	t.Runs++
	t.ReadBytes += done.ReadBytes
	t.WrittenBytes += done.WrittenBytes
	s.Topics[topic] = t
}

// Stats returns the current figures.
func (c *Cleaner) Stats() Stats {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.stats
	s.Topics = maps.Clone(s.Topics)
	for _, f := range c.failed {
		s.Failed++
		s.FailedBytes += f.dirtyBytes
	}
	return s
}
