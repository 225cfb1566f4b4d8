package wire

import (
	"bytes"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/apis"
)

func TestOnlyWhoKnowsTheClusterLearnsTheNode(t *testing.T) {
	for asked, want := range map[string][]byte{
		"":       nil,
		"ours":   {0, 0, 0, 0, 0, 0, 0, 7},
		"theirs": bytes.Repeat([]byte{0xff}, 8),
	} {
		req, resp := kmsg.NewPtrApiVersionsRequest(), kmsg.NewPtrApiVersionsResponse()
		if asked != "" {
			AskIdentity(req, asked)
		}
		TellIdentity(req, resp, "ours", 7)
		if got, _ := apis.FindTag(&resp.UnknownTags, 10_042); !bytes.Equal(got, want) {
			t.Errorf("a node of %q is told %x", asked, got)
		}
		if id, told := Identity(resp); told != (asked != "") || (id == 7) != (asked == "ours") {
			t.Errorf("a node of %q reads %d, %t", asked, id, told)
		}
	}
}
