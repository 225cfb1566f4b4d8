package acl

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/cli/app"
)

func TestACLApplyFailsIfTheClusterDiffersAfterwards(t *testing.T) {
	fake, err := kfake.NewCluster(kfake.NumBrokers(1))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(fake.Close)
	fake.ControlKey(kmsg.CreateACLs.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) { // as if somebody removed it at once
		resp := req.ResponseKind().(*kmsg.CreateACLsResponse)
		resp.Results = make([]kmsg.CreateACLsResponseResult, 1)
		return resp, nil, true
	})
	a := &app.App{Bootstrap: fake.ListenAddrs(), Timeout: time.Minute, In: strings.NewReader("allow a --consume t"), Out: io.Discard, Err: io.Discard}
	cmd := applyCommand(a)
	cmd.SetContext(t.Context())
	if err := cmd.RunE(cmd, []string{"-"}); app.Code(err) != app.ExitFinding {
		t.Errorf("got %v", err)
	}
}
