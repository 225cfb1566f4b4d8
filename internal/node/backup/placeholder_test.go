package backup

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// A full disk leaves a placeholder for records that were deleted after the cut. The point must have those, or be partial.
func TestAPlaceholderIsNotUploadedForTheRecordsThatItHasReplaced(t *testing.T) {
	if run, err := wholeBatches(record.NewPlaceholder(9, 11, 1), 9, 11); err == nil {
		t.Errorf("it is taken for the batches %+v", run)
	}
}
