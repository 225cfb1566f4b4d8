package log

import (
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// The records are from day0, which is next year. The bucket has those below 24.
func TestKAFKA20609_ATimestampInTheFutureKeepsNoUploadedSegmentOnTheDisk(t *testing.T) {
	const hourMs = 3600 * 1000
	const nowMs = day0 - 365*24*hourMs
	for name, tc := range map[string]struct {
		writtenMs, wantLocal, wantUnwanted int64
	}{
		"written before the limit":          {nowMs - 2*hourMs, 24, 36},
		"written within it":                 {nowMs - hourMs/2, tieredStart, 0},
		"written by a file server":          {nowMs + 60_000, tieredStart, 0},
		"written while the clock was ahead": {day0, 24, 36},
	} {
		t.Run(name, func(t *testing.T) {
			disk := vfs.NewMem()
			disk.SetClock(func() time.Time { return time.UnixMilli(tc.writtenMs) })
			d := tieredLog{lineage: committed, noted: 24, end: 36, keepBytes: -1}.on(t, disk)
			defer d.m.Close(false)
			cfg := *d.l.Config()
			cfg.LocalRetentionMs = hourMs
			d.l.Reconfigure(cfg)
			_, err := d.l.DeleteOldSegments(nowMs)
			need(t, err)
			if start, local := d.l.LogStartOffset(), d.l.LocalStartOffset(); start != tieredStart || local != tc.wantLocal {
				t.Errorf("the log starts at %d, and its segments at %d, want %d", start, local, tc.wantLocal)
			}
			if unwanted, err := d.l.UnwantedEnd(nowMs); err != nil || unwanted != tc.wantUnwanted {
				t.Errorf("the upload is hurried up to %d, want %d: %v", unwanted, tc.wantUnwanted, err)
			}
		})
	}
}

func TestATimestampInTheFutureKeepsNoSegmentActive(t *testing.T) {
	cfg := testConfig()
	cfg.SegmentMs = 1000
	h := mustStart(t, vfs.NewMem(), cfg)
	defer h.stop(false)
	h.quiet()
	l := h.log(t)
	_, err := appendValues(l, day0+600_000, "of the future")
	need(t, err)
	for want := range 2 {
		_, err = appendValues(l, h.now.Add(600), "of the present")
		need(t, err)
		if rolled := len(l.Segments()) - 1; rolled != want {
			t.Errorf("%d segments have rolled after %d ms", rolled, h.now.Load()-day0)
		}
	}
}
