package log

import (
	"fmt"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

func TestALeaderThatDiffersFromTheMajorityRaisesNoLogStart(t *testing.T) {
	for name, slip := range map[string]func(*config.TopicConfig){
		"retention.ms":    func(c *config.TopicConfig) { c.RetentionMs = 1 },
		"retention.bytes": func(c *config.TopicConfig) { c.RetentionBytes = 0 },
	} {
		for _, noted := range []int64{0, 24} {
			t.Run(fmt.Sprint(name, " with a bucket up to ", noted), func(t *testing.T) {
				d := tieredLog{lineage: committed, noted: noted, end: 36}.on(t, vfs.NewMem())
				defer d.m.Close(false)
				cfg := *d.l.Config()
				slip(&cfg)
				d.l.Reconfigure(cfg)
				for _, wantStart := range []int64{tieredStart, 36} {
					d.m.o.MayDelete = func(string, *config.TopicConfig) bool { return wantStart != tieredStart }
					_, err := d.l.DeleteOldSegments(day0 + 1000)
					need(t, err)
					if start := d.l.LogStartOffset(); start != wantStart {
						t.Errorf("the log starts at %d, want %d", start, wantStart)
					}
				}
			})
		}
	}
}
