package flusher_test

import (
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/storage/flusher"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// slowLogs returns logs with one record each, whose syncs wait for gate.
func slowLogs(n int, gate <-chan struct{}) []*fakeLog {
	logs := make([]*fakeLog, n)
	for i := range logs {
		logs[i] = &fakeLog{syncFn: func() error { <-gate; return nil }}
		logs[i].end.Store(1)
	}
	return logs
}

func TestBackgroundSyncsTakeTurns(t *testing.T) {
	for name, c := range map[string]struct {
		sizeBytes int64
		atOnce    int
	}{"small logs": {100, 12}, "large logs": {8 << 20, 2}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, gate := flusher.New(flusher.Options{DirtyBytes: 1 << 40}), make(chan struct{})
				logs := slowLogs(40, gate)
				for _, f := range logs[:20] {
					l.Defer(f, time.Second, c.sizeBytes)
				}
				time.Sleep(time.Second)
				for _, f := range logs[20:] {
					l.Background(f, c.sizeBytes)
				}
				synctest.Wait()
				if st := l.Stats(); st.Syncing != c.atOnce || st.Queued != len(logs)-c.atOnce {
					t.Errorf("%d syncs are under way and %d wait, want %d of %d under way", st.Syncing, st.Queued, c.atOnce, len(logs))
				}
				last := logs[len(logs)-1]
				l.Request(last)
				synctest.Wait()
				if last.syncs.Load() != 1 {
					t.Error("a sync that somebody waits for stands in line behind the background")
				}
				close(gate)
				synctest.Wait()
				for i, f := range logs {
					if f.durable.Load() != 1 || f.syncs.Load() != 1 {
						t.Errorf("log %d is durable to %d after %d syncs, want 1 and 1", i, f.durable.Load(), f.syncs.Load())
					}
				}
				if err := l.Close(); err != nil {
					t.Fatal(err)
				}
			})
		})
	}
}

func TestCloseSyncsThoseWhoseTurnHasNotCome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, gate := flusher.New(flusher.Options{}), make(chan struct{})
		logs := slowLogs(5, gate)
		for _, f := range logs {
			l.Background(f, 8<<20)
		}
		time.AfterFunc(time.Minute, func() { close(gate) })
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		for i, f := range logs {
			if f.durable.Load() != 1 {
				t.Errorf("log %d was not synced", i)
			}
		}
	})
}

// A sync that has to be repeated must give back its turn, also one that it got while it ran.
func TestAShortageTakesNoTurnForGood(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, gate := flusher.New(flusher.Options{}), make(chan struct{})
		logs := slowLogs(2, gate)
		for _, f := range logs {
			f.syncFn = func() error {
				if <-gate; f.syncs.Load() == 1 {
					return vfs.BeforeSync(syscall.ENOSPC)
				}
				return nil
			}
			l.Request(f)
			synctest.Wait()
			l.Background(f, 8<<20)
		}
		close(gate)
		time.Sleep(time.Minute)
		for i, f := range logs {
			if f.durable.Load() != 1 {
				t.Errorf("log %d was not synced again", i)
			}
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	})
}

func TestARepeatedSyncThatSomebodyWaitsForTakesNoTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, gate := flusher.New(flusher.Options{}), make(chan struct{})
		awaited, unawaited := &fakeLog{}, &fakeLog{}
		for _, f := range []*fakeLog{awaited, unawaited} {
			f.end.Store(1)
			f.syncFn = func() error {
				if f.syncs.Load() == 1 {
					return vfs.BeforeSync(syscall.ENOSPC)
				}
				return nil
			}
		}
		l.Request(awaited)
		l.Background(unawaited, 1)
		synctest.Wait()
		for _, f := range slowLogs(5, gate) {
			l.Background(f, 8<<20)
		}
		time.Sleep(time.Second)
		if a, u := awaited.durable.Load(), unawaited.durable.Load(); a != 1 || u != 0 {
			t.Errorf("while the background is busy, the awaited log is durable to %d and the other to %d, want 1 and 0", a, u)
		}
		close(gate)
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	})
}
