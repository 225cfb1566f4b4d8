package faults

import (
	"context"
	"math/rand/v2"
	"path/filepath"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// powerCut stops the server and the disk at the same moment.
//
// If the server went on after its disk, it would acknowledge records that a machine
// without power cannot. An fdatasync that runs while ext4 shuts down may return success
// although its transaction was dropped. About one run in thirty lost such records.
func powerCut(s *testkit.Server, disk *testkit.Disk) {
	s.T.Helper()
	s.Freeze()
	disk.Cut()
	s.Kill()
	disk.Restore()
}

// TestPowerCut cuts the power again and again under load. With strict durability no
// acknowledged record may be lost.
func TestPowerCut(t *testing.T) {
	testkit.OnEachFileSystem(t, testPowerCut)
}

func testPowerCut(t *testing.T, fs testkit.FileSystem) {
	cuts := 10
	if testing.Short() || fs == testkit.XFS {
		cuts = 3
	}
	disk := testkit.NewDisk(t, fs, 1024)
	const topic, partitions = "power", int32(3)
	s := testkit.StartServer(t, filepath.Join(disk.Mount, "data"))
	newTopic(t, s.Bootstrap(), topic, partitions)
	l := newLedger()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- writer(ctx, s.Bootstrap(), topic, partitions, l) }()
	for i := range cuts {
		waitForAcks(t, l, l.count()+200)
		time.Sleep(time.Duration(rand.IntN(300)) * time.Millisecond) // a random moment, not a wait for a condition
		powerCut(s, disk)
		before := l.count()
		s.Start()
		waitForAcks(t, l, before+1)
		t.Logf("cut %d: %v", i+1, l)
	}
	cancel()
	if err := <-done; err != nil {
		t.Fatalf("the producer did not finish: %v", err)
	}
	l.check(t, readAll(t, s.Bootstrap(), topic, partitions))
	s.Stop()
}

// TestPowerCutAfterFirstStart cuts the power as soon as the first start is ready. The
// data directory must open again with the same cluster id and directory id.
func TestPowerCutAfterFirstStart(t *testing.T) {
	testkit.OnEachFileSystem(t, testPowerCutAfterFirstStart)
}

func testPowerCutAfterFirstStart(t *testing.T, fs testkit.FileSystem) {
	disk := testkit.NewDisk(t, fs, 256)
	s := testkit.StartServer(t, filepath.Join(disk.Mount, "data"))
	powerCut(s, disk)
	s.Start()
	newTopic(t, s.Bootstrap(), "first", 1)
	s.Stop()
	s.Start()
	s.Stop()
}
