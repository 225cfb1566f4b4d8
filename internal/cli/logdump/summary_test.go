package logdump

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/segments"
)

func TestSummaryOfSegments(t *testing.T) {
	summary := segments.Summary{Segments: []segments.SegmentSummary{{Base: 4, End: 7, SizeBytes: 90}}, Gaps: []segments.Gap{{Start: 7, End: 9}}}
	whole := summary.Encode()
	path := filepath.Join(t.TempDir(), "09223372036854775807.summary.deleted")
	for want, content := range map[string][]byte{
		`{"kind":"segment","base_offset":4,"end_offset":7,"size_bytes":90}`: whole,
		`{"kind":"gap","base_offset":7,"end_offset":9,"size_bytes":0}`:      whole,
		"its checksum is wrong": whole[:len(whole)-1],
	} {
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		out, err := dumpAll(t, "json", options{}, path)
		if !strings.Contains(out, want) || (err == nil) != (len(content) == len(whole)) {
			t.Errorf("want %s: %v\n%s", want, err, out)
		}
	}
}
