package peer

import (
	"strings"
	"testing"
)

// TestParallelConsumerSaysWhatIsMissing: without a JDK there is a reason instead of
// figures.
func TestParallelConsumerSaysWhatIsMissing(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	p, err := NewParallelConsumer("../../..")
	if p != nil || err == nil || !strings.Contains(err.Error(), "is missing (install JDK 25") {
		t.Errorf("%v, %v", p, err)
	}
}
