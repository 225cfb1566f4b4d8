package server

import (
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// killed returns the disk that a node with topic t leaves after kill -9.
func killed(t *testing.T, partitions int32, dirs string) *vfs.Mem {
	t.Helper()
	disk := vfs.NewMem()
	n := startNodeOn(t, disk, dirs)
	defer n.end(t)
	cl, err := kgo.NewClient(kgo.SeedBrokers(n.out.find(t, `clients +(\S+)`)), kgo.DefaultProduceTopic("t"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), partitions, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	for p := range partitions {
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Partition: p, Value: []byte("v")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	return disk.CrashClone(vfs.CrashOptions{UnsyncedPercent: 100})
}

func serverOn(t *testing.T, disk vfs.FS, dirs string) *Server {
	t.Helper()
	cfg, err := config.LoadServer(config.ServerSources{Flags: config.Flags{DataDir: dirs, Listen: "127.0.0.1:0", Admin: "none"}})
	if err != nil {
		t.Fatal(err)
	}
	return newServer(cfg, Options{fs: disk})
}

// TestNothingIsLedBeforeTheRegistration restarts a broker that was killed while it led a
// partition. It must not lead it again in the old leader epoch: followers may have records
// of that epoch that this broker has lost, and would never notice that it writes others.
func TestNothingIsLedBeforeTheRegistration(t *testing.T) {
	s := serverOn(t, killed(t, 1, "/a"), "/a")
	tp := types.TopicPartition{Topic: "t"}
	for _, st := range s.steps() {
		if st.name == "register with the controller" {
			for im := s.loader.Image(); ; im = s.loader.Image() {
				if _, ok := im.Topics.ByName("t"); ok {
					break
				}
				if err := s.loader.AwaitOffset(t.Context(), im.Offset+1); err != nil {
					t.Fatal(err)
				}
			}
			if tail, err := s.broker.replicas.Tail(tp); err == nil {
				t.Errorf("the broker leads in epoch %d before it is registered", tail.LeaderEpoch)
			}
		}
		if err := st.run(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := s.broker.replicas.Tail(tp); err != nil {
		t.Errorf("the broker leads nothing after it is registered: %v", err)
	}
	if err := s.stop(); err != nil {
		t.Error(err)
	}
}

// TestDirectoryFailsDuringRecovery: a disk fails while the logs on it are recovered. The
// broker must not register it as online, because the controller would go on using it.
func TestDirectoryFailsDuringRecovery(t *testing.T) {
	fsys := errfs.Wrap(killed(t, 2, "/a,/b"), errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if op.Kind == errfs.Sync && strings.HasPrefix(op.Path, "/b/t-") {
			return &errfs.Fault{Err: errors.New("injected")}
		}
		return nil
	}})
	s, logs := serverOn(t, fsys, "/a,/b"), newScreen()
	s.log = slog.New(slog.NewTextHandler(logs, nil))
	for _, st := range s.steps() {
		if err := st.run(t.Context()); err != nil {
			t.Fatal(err)
		}
		if st.name == "open the logs" {
			logs.find(t, "(data directory is offline)")
		}
	}
	br, _ := s.loader.Image().Cluster.Broker(1)
	if want := s.dirs.Dirs[0].ID; len(br.LogDirs) != 1 || br.LogDirs[0] != want {
		t.Errorf("registered with %v, and only %v works", br.LogDirs, want)
	}
	serves := 0
	for p := range int32(2) {
		if _, err := s.broker.replicas.Tail(types.TopicPartition{Topic: "t", Partition: p}); err == nil {
			serves++
		}
	}
	if serves != 1 {
		t.Errorf("%d of 2 partitions are served, and one is on the failed disk", serves)
	}
	_ = s.stop() // reports the failed disk
}

// TestLastDataDirectoryFails: a node that has its metadata and no disk for partitions ends.
// If it stayed, the controller would go on giving it partitions.
func TestLastDataDirectoryFails(t *testing.T) {
	var broken atomic.Bool
	fsys := errfs.Wrap(vfs.NewMem(), errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if broken.Load() && op.Kind == errfs.Sync && strings.HasPrefix(op.Path, "/a/") {
			return &errfs.Fault{Err: errors.New("injected")}
		}
		return nil
	}})
	n := startNodeOn(t, fsys, "/a", "metadata.log.dir=/m")
	addr := n.out.find(t, `clients +(\S+)`)
	broken.Store(true)
	cl, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.DefaultProduceTopic("t"), kgo.AllowAutoTopicCreation())
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	cl.Produce(t.Context(), kgo.StringRecord("v"), nil) // its fsync fails
	select {
	case err := <-n.done:
		if err == nil || !strings.Contains(err.Error(), "no data directory is left") {
			t.Errorf("the node ended with %v", err)
		}
	case <-time.After(time.Minute):
		t.Error("the node runs without a disk for partitions")
	}
}
