package server

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
)

func TestStartScreenSuggestsALoginWhereOneIsNeeded(t *testing.T) {
	for listeners, want := range map[string]string{
		"A:PLAINTEXT":                  " --bootstrap-server 127.0.0.1:1",
		"A:SASL_PLAINTEXT":             " --bootstrap-server 127.0.0.1:1 --command-config PATH/TO/admin.properties",
		"A:PLAINTEXT,B:SASL_PLAINTEXT": " --bootstrap-server 127.0.0.1:2 --command-config PATH/TO/admin.properties",
		"A:SSL,B:SASL_SSL":             " --bootstrap-server 127.0.0.1:2 --command-config PATH/TO/admin.properties",
	} {
		if got, _ := withListeners(t, listeners).clientFlags(); got != want {
			t.Errorf("%s: %q, want %q", listeners, got, want)
		}
	}
}

func TestStartScreenNamesTheSettingOnlyIfStrictWaitsForASlowDisk(t *testing.T) {
	disk := vfs.NewMem()
	for _, c := range []struct {
		name, durability string
		slowFsyncs       int64
		want             bool
	}{
		{"first start", "strict", 1000, true},
		{"restart", "strict", 1000, true},
		{"one outlier", "strict", 1, false},
		{"nobody waits", "replicated", 1000, false},
	} {
		var fsyncs atomic.Int64
		n := startNodeOn(t, errfs.Wrap(disk, errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
			if op.Kind == errfs.Sync && fsyncs.Add(1) <= c.slowFsyncs {
				time.Sleep(2 * noticeableFsync)
			}
			return nil
		}}), "/a", "durability="+c.durability)
		banner := n.out.find(t, `(?s)(.*Try it)`)
		for _, part := range []string{"MiB/s per partition", "can lose records", "config set --cluster durability=replicated"} {
			if n.out.has(part) != c.want {
				t.Errorf("%s: want %q: %v\n%s", c.name, part, c.want, banner)
			}
		}
		n.end(t)
	}
}
