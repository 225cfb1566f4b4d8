package server

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

func TestRequestsAboutACLsAreAnsweredWithSecurityDisabled(t *testing.T) {
	n := startNodeOn(t, vfs.NewMem(), "/d")
	defer n.end(t)
	for _, listener := range []string{"clients", "controllers"} {
		conn := testkit.Dial(t, n.out.find(t, listener+` +(\S+)`))
		described := testkit.Do(conn, &kmsg.DescribeACLsRequest{Version: 3}, kmsg.NewPtrDescribeACLsResponse())
		created := testkit.Do(conn, &kmsg.CreateACLsRequest{Version: 1, Creations: make([]kmsg.CreateACLsRequestCreation, 2)}, kmsg.NewPtrCreateACLsResponse())
		deleted := testkit.Do(conn, &kmsg.DeleteACLsRequest{Version: 2, Filters: make([]kmsg.DeleteACLsRequestFilter, 1)}, kmsg.NewPtrDeleteACLsResponse())
		got := []int16{described.ErrorCode, created.Results[0].ErrorCode, created.Results[1].ErrorCode, deleted.Results[0].ErrorCode}
		if !slices.Equal(got, slices.Repeat([]int16{int16(kerrors.SecurityDisabled)}, 4)) {
			t.Errorf("%s get %v", listener, got)
		}
	}
}

func TestKIP113_OnlyReplicaMovesToAnotherDirectory(t *testing.T) {
	cfg, err := config.LoadServer(config.ServerSources{Flags: config.Flags{DataDir: "/a,/b", Listen: "127.0.0.1:0", Admin: "none"}})
	if err != nil {
		t.Fatal(err)
	}
	n := runNode(cfg, vfs.NewMem())
	defer n.end(t)
	addr := n.out.find(t, `clients +(\S+)`)
	oneTopic(t, addr)
	n.logs.find(t, `(created a log.* dir=/a )`)
	conn := testkit.Dial(t, addr)
	for _, tc := range []struct {
		dir       string
		partition int32
		want      kerrors.Code
	}{
		{"/a", 0, kerrors.None}, {"/b", 0, kerrors.None}, {"/c", 0, kerrors.LogDirNotFound}, {"/a", 99, kerrors.UnknownTopicOrPartition},
	} {
		if got := moveToDir(conn, tc.partition, tc.dir); got != tc.want {
			t.Errorf("t-%d to %s: %s, want %s", tc.partition, tc.dir, got.Name(), tc.want.Name())
		}
	}
	n.logs.find(t, `(moved a log here.* dir=/b )`)
}

// moveToDir asks for a partition of the topic t in a data directory.
func moveToDir(conn *testkit.RawConn, partition int32, dir string) kerrors.Code {
	req := &kmsg.AlterReplicaLogDirsRequest{Version: 2, Dirs: []kmsg.AlterReplicaLogDirsRequestDir{
		{Dir: dir, Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: "t", Partitions: []int32{partition}}}},
	}}
	return kerrors.Code(testkit.Do(conn, req, kmsg.NewPtrAlterReplicaLogDirsResponse()).Topics[0].Partitions[0].ErrorCode)
}
