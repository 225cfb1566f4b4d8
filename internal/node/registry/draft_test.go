package registry

import (
	"fmt"
	"strings"
	"testing"
)

func TestAReferenceToAnOverlongSubjectIsRefusedBeforeAnyACLIsAsked(t *testing.T) {
	for length, taken := range map[int]bool{maxSubjectBytes: true, maxSubjectBytes + 1: false} {
		body := fmt.Appendf(nil, `{"schema":"x","references":[{"name":"n","subject":":.c:%s"}]}`, strings.Repeat("s", length))
		if _, err := ParseDraft(body); (err == nil) != taken {
			t.Errorf("a subject of %d bytes: %v", length, err)
		}
	}
}
