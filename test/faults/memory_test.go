package faults

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// TestMemoryOfAnIdleNodeAndOfItsClients holds an idle node to 32 MiB, and a client to 32 KiB. It has fewer
// clients than the benchmark, so each bears more of what a busy node costs anyway.
func TestMemoryOfAnIdleNodeAndOfItsClients(t *testing.T) {
	const idleBytes, clientBytes, clients = 32 << 20, 32 << 10, 4000
	if network.DescriptorLimit() < 2*clients {
		testkit.Missing(t, "8,000 descriptors", "ulimit -n 8192")
	}
	s := testkit.StartServerOf(t, copyInSmallPages(t, testkit.Binary(t)), "")
	testkit.Await(t, "an idle node within 32 MiB", func(context.Context) error { // it answers before its start has ended
		if got := rss(t, s.Pid()); got > idleBytes {
			return fmt.Errorf("it takes %d KiB", got>>10)
		}
		return nil
	})

	newTopic(t, s.Bootstrap(), "written", 1)
	newTopic(t, s.Bootstrap(), "awaited", 1)
	before := rss(t, s.Pid())
	conns, fetches := make([]*testkit.RawConn, clients), make([]int32, clients)
	for first := 0; first < clients; first += 100 {
		wave := conns[first : first+100] // shares its fsyncs
		for i := range wave {
			wave[i] = testkit.Dial(t, s.Bootstrap())
			testkit.Do(wave[i], &kmsg.ApiVersionsRequest{Version: 2}, &kmsg.ApiVersionsResponse{})
			testkit.Do(wave[i], &kmsg.MetadataRequest{Version: 12}, &kmsg.MetadataResponse{})
			fetches[first+i] = wave[i].Send(oneRecord("written"))
		}
		for i, c := range wave {
			if p := testkit.Read(c, fetches[first+i], &kmsg.ProduceResponse{Version: 9}).Topics[0].Partitions[0]; p.ErrorCode != 0 {
				t.Fatalf("produce: error %d", p.ErrorCode)
			}
		}
	}
	for i, c := range conns {
		fetches[i] = c.Send(patientFetch("awaited", 1))
	}
	testkit.Do(testkit.Dial(t, s.Bootstrap()), oneRecord("awaited"), &kmsg.ProduceResponse{})
	for i, c := range conns {
		fetchedBytes(t, c, fetches[i])
	}
	each := (rss(t, s.Pid()) - before) / clients
	t.Logf("%d KiB before, and %d bytes for each client", before>>10, each)
	if each > clientBytes {
		t.Errorf("a client costs %d bytes, and %d are allowed", each, clientBytes)
	}
}

// copyInSmallPages returns a copy of a program that the page cache holds in single pages. Linux can cache a large write
// as one folio of up to 2 MiB, and counts all of it as resident once a process touches any part. So the RSS of the
// original depends on how it was written.
func copyInSmallPages(t *testing.T, program string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), filepath.Base(program))
	// If this process wrote the file, a concurrent fork could inherit the descriptor, and exec would fail with ETXTBSY.
	if out, err := exec.CommandContext(t.Context(), "dd", "if="+program, "of="+path, "bs=4096").CombinedOutput(); err != nil {
		t.Fatalf("dd: %v: %s", err, out)
	}
	if err := os.Chmod(path, 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}
