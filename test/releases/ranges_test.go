package releases

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// hasRanges reports whether the release keeps the summary of a log as ranges of offsets.
func (r release) hasRanges() bool { return slices.Index(releases, r) >= 6 }

func TestALogGoesToTheLastReleaseAndBackAfterKillsAndStops(t *testing.T) {
	t.Parallel()
	releases[len(releases)-1].takeTurnsOnALog(t)
}

func TestALogGoesToTheSeventhReleaseAndBackAfterKillsAndStops(t *testing.T) {
	testkit.NeedSoak(t)
	t.Parallel()
	releases[6].takeTurnsOnALog(t)
}

func TestALogGoesToTheSixthReleaseAndBackAfterKillsAndStops(t *testing.T) {
	testkit.NeedSoak(t)
	t.Parallel()
	releases[5].takeTurnsOnALog(t)
}

// takeTurnsOnALog lets each program delete segments that the summary of the other has listed. None may take that for a
// loss.
func (r release) takeTurnsOnALog(t *testing.T) {
	const topic, written, deleted = "clicks", 8, 4
	dir, today, older := t.TempDir(), testkit.Binary(t), r.binary(t)
	has := func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, "data", topic+"-0", name))
		return err == nil
	}
	for run, program := range []string{today, older, today, older, today} {
		s := openSite(t, program, dir)
		if run == 0 {
			testkit.CreateTopic(t, s.cl, topic, 1, "internal.segment.bytes=1024", "compression.type=uncompressed")
		}
		start, end := run*deleted, (run+1)*written
		for offset := end - written; offset < end; offset++ {
			s.send(topic, fmt.Sprint(offset), bytes.Repeat([]byte("v"), 600)) // a segment for each
		}
		for i, got := range s.read(topic, end-start) {
			if want := int64(start + i); got.Offset != want || string(got.Key) != fmt.Sprint(want) {
				t.Fatalf("run %d has record %s at offset %d, want %d", run, got.Key, got.Offset, want)
			}
		}
		s.run(0, "cluster describe --check")
		var below kadm.Offsets
		below.AddOffset(topic, 0, int64(start+deleted), -1)
		testkit.Await(t, "the deletion", func(ctx context.Context) error {
			answer, err := s.admin.DeleteRecords(ctx, below)
			if has(fmt.Sprintf("%020d.log", start+deleted-1)) {
				return errors.Join(err, errors.New("its last segment is still there"))
			}
			return errors.Join(err, answer.Error())
		})
		isKilled := run < 2
		if isKilled {
			s.server.Kill()
		} else {
			s.server.Stop()
		}
		writesRanges := program == today || r.hasRanges()
		same(t, fmt.Sprint("the ranges are there after run ", run), writesRanges, has("09223372036854775807.ranges.deleted"))
		same(t, fmt.Sprint("the older summary is there after run ", run), !writesRanges || !isKilled, has("09223372036854775807.summary.deleted"))
	}
}
