package cluster_test

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
)

func TestOnlyAStorageErrorMakesADirectoryOffline(t *testing.T) {
	fake := must(kfake.NewCluster(kfake.NumBrokers(1)))
	t.Cleanup(fake.Close)
	fake.ControlKey(kmsg.DescribeLogDirs.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		fake.KeepControl()
		resp := req.ResponseKind().(*kmsg.DescribeLogDirsResponse)
		resp.Dirs = []kmsg.DescribeLogDirsResponseDir{
			{Dir: "/offline", ErrorCode: kerr.KafkaStorageError.Code},
			{Dir: "/unknown", ErrorCode: kerr.UnknownServerError.Code},
		}
		return resp, nil, true
	})
	r := cluster.New(connect(t, fake.ListenAddrs()...), time.Minute)
	dirs, gaps := cover.Seen(r.LogDirs(t.Context(), []int32{0}))
	if len(dirs) != 1 || dirs[0].Path != "/offline" || dirs[0].Err == nil || len(gaps) != 1 {
		t.Errorf("directories %v, gaps %v", dirs, gaps)
	}
}
