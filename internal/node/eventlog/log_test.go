package eventlog

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/tidemark-io/tidemark/internal/extension/history"
	"github.com/tidemark-io/tidemark/internal/extension/history/emit"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// node has a Log on a disk in memory, in virtual time.
type node struct {
	*Log
	t       *testing.T
	disk    *vfs.Mem
	dir     *logdir.Dir
	firstMs int64
	static  map[string]string
	release string
}

func withNode(t *testing.T, test func(*node)) {
	synctest.Test(t, func(t *testing.T) {
		n := &node{t: t, disk: vfs.NewMem(), firstMs: nowMs()}
		set, err := logdir.OpenAll(logdir.Options{FS: n.disk, Paths: []string{"/d"}, NodeID: 1, Format: true, Random: rand.Reader, Now: time.Now()})
		if err != nil {
			t.Fatal(err)
		}
		n.dir = set.Dirs[0]
		n.dir.CleanStart = false
		n.start()
		defer n.end()
		test(n)
	})
}

func (n *node) start() {
	n.Log = New(Options{NodeID: 1, RetentionCheckMs: 1000, Static: n.static})
	n.Open(n.disk, n.dir, n.release)
	synctest.Wait()
}

func (n *node) end() { <-n.Close("") }

func (n *node) pass(seconds time.Duration) {
	time.Sleep(seconds * time.Second)
	synctest.Wait()
}

func (n *node) kill() {
	left := n.disk.CrashClone(vfs.CrashOptions{UnsyncedPercent: 100})
	n.end()
	n.disk = left
}

// want compares the second, the kind and the text of each event, as it is stored.
func (n *node) want(want ...string) history.Answer {
	n.t.Helper()
	a, err := n.Answer(n.t.Context(), &history.Query{Events: true})
	var got []string
	for _, e := range a.Events {
		got = append(got, strings.TrimSpace(fmt.Sprint((e.AtMs-n.firstMs)/1000, " ", e.Kind, " ", e.Text)))
	}
	if d := cmp.Diff(want, got); d != "" || err != nil {
		n.t.Fatal(d, err)
	}
	return a
}

func TestACrashHasTheLastTimeAliveAndAReplayRepeatsNothing(t *testing.T) {
	withNode(t, func(n *node) {
		batch := func(offset, second int64) {
			atMs := n.firstMs + second*1000
			n.NoteMetadata(offset, atMs, []history.Event{{AtMs: atMs, Kind: history.UncleanElection, Key: fmt.Sprint(second)}})
		}
		batch(3, -100) // from before the history
		batch(4, 0)
		n.pass(62)
		n.kill()
		n.pass(38)
		n.start()
		batch(3, -100)
		batch(4, 0)
		batch(5, 70)
		n.end()
		n.start()
		batch(2, 100) // of a metadata log that was recovered
		a := n.want("0 started", "60 crashed", "100 started", "100 stopped", "100 started",
			"0 unclean_election", "70 unclean_election", "100 unclean_election")
		if a.Events[1].TookMs != 40_000 || len(n.Losses()) != 3 || len(a.Gaps) > 0 {
			t.Errorf("%+v, and the losses %+v", a, n.Losses())
		}
	})
}

func TestAFullDiskLosesNothingUnlessTheNodeStops(t *testing.T) {
	withNode(t, func(n *node) {
		n.disk.SetCapacity(spareBytes)
		n.Note(history.Event{Kind: history.Fenced})
		n.pass(10)
		n.want("0 started", "0 fenced")
		n.disk.SetCapacity(0)
		n.pass(10)
		n.disk.SetCapacity(spareBytes)
		n.end()
		n.start()
		if a := n.want("0 started", "0 fenced", "20 started"); len(a.Gaps) == 0 {
			t.Error("it does not say that something is missing")
		}
	})
}

func TestALineThatACrashHasTornIsAGapOnlyUntilTheNextStart(t *testing.T) {
	withNode(t, func(n *node) {
		n.pass(1)
		n.files.Append("history-changes.0", []byte("\n75d9"), false)
		n.kill()
		n.start()
		n.pass(100)
		if a, err := n.Answer(n.t.Context(), &history.Query{Events: true, FromMs: n.firstMs + 2000}); err != nil || len(a.Gaps) > 0 {
			t.Error(a.Gaps, err)
		}
	})
}

func TestADiskThatHangsHoldsUpNoQuestion(t *testing.T) {
	withNode(t, func(n *node) {
		n.pass(1)
		mended := make(chan struct{})
		defer close(mended)
		n.files.home.Store(&home{dir: n.dir, fs: errfs.Wrap(n.disk, errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
			if op.Kind == errfs.Open {
				<-mended
			}
			return nil
		}})})
		for range maxReaders + 1 {
			ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
			if _, err := n.Answer(ctx, &history.Query{Events: true}); err == nil || ctx.Err() != nil {
				t.Errorf("it answers with %v, and the asker has %v", err, ctx.Err())
			}
			cancel()
		}
	})
}

func TestAnEmptiedDirectoryStaysEmpty(t *testing.T) {
	withNode(t, func(n *node) {
		n.disk.RemoveAll("/d")
		n.disk.MkdirAll("/d")
		n.pass(10)
		n.end()
		if names, _ := n.disk.List("/d"); len(names) > 0 || n.dir.IsOffline() {
			t.Errorf("it has %v, and the error %v", names, n.dir.Err())
		}
	})
}

func TestActsComeFromTheLogAtAnyLevelAndRepeatsAreCounted(t *testing.T) {
	withNode(t, func(n *node) {
		var log bytes.Buffer
		logger := slog.New(n.Handler(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelError})))
		logger.Warn("fencing a broker") // a text alone makes no event
		logger.With("partition", "a-b-3").Info("copied missing records from another replica", "broker", 2, "error", "hush", "action", emit.RepairLog)
		for range 100 {
			logger.Error("broken")
		}
		n.pass(periodMs / 1000)
		first := []string{"0 started", "0 unasked copied missing records from another replica (broker=2)"}
		events := n.want(append(first, slices.Repeat([]string{"0 unasked broken"}, maxSingles+1)...)...).Events
		if e := events[1]; e.Action != "repair_log" || *e.Peer != 2 || events[2].Action != "error" {
			t.Errorf("%+v", events[1:3])
		}
		if events[1].Topics[0].Name != "a-b" || events[len(events)-1].Repeats != 89 || strings.Count(log.String(), "\n") != 100 {
			t.Errorf("%+v, and the log\n%s", events, &log)
		}
	})
}

func TestOnlyAShortenedRetentionHasACost(t *testing.T) {
	withNode(t, func(n *node) {
		deletes := func(topic string) {
			n.pass(1)
			n.Note(emit.Removal(history.RecordsDeleted, history.ByRetention, types.TopicIDPartition{Topic: topic}, 0, 5))
		}
		set := func(from, to string) {
			n.NoteMetadata(1, nowMs(), []history.Event{{
				AtMs: nowMs(), Kind: history.SettingsChanged, Key: to, Topics: []history.Topic{{Name: "t"}},
				Settings: []history.Setting{{Name: "retention.ms", Old: &from, New: &to}},
			}})
		}
		set("5", "-1")
		deletes("t")
		set("-1", "9")
		deletes("other")
		deletes("t")
		n.pass(60)
		deletes("t")
		n.want("0 started", "0 settings_changed", "1 settings_changed", "3 records_deleted "+history.ByRetention)
	})
}

func TestAChangedStaticSettingIsAnEventWithoutSecrets(t *testing.T) {
	withNode(t, func(n *node) {
		for _, static := range []map[string]string{{"log.retention.hours": "24", "ssl.key.password": "hush"}, {"log.retention.hours": "24", "ssl.key.password": "hush"}} {
			n.end()
			n.static = static
			n.start()
		}
		got := n.Events(&history.Query{Events: true, Kinds: []history.Kind{history.StaticSettingsChanged}}, nowMs()).Events
		want := []history.Setting{{Name: "log.retention.hours", New: new("24")}, {Name: "ssl.key.password", Hidden: true}}
		if len(got) != 1 || !cmp.Equal(got[0].Settings, want) {
			t.Errorf("%+v", got)
		}
		n.Scan(staticShelf, func(_ int64, payload []byte) bool {
			if bytes.Contains(payload, []byte("hush")) {
				t.Errorf("stored: %s", payload)
			}
			return true
		})
	})
}

func TestAnUpgradeAndARollbackAreEvents(t *testing.T) {
	withNode(t, func(n *node) {
		for _, release := range []string{"1.0.0", "1.0.0", "1.1.0", "1.0.0"} {
			n.end()
			n.release = release
			n.start()
		}
		var got []string
		for _, e := range n.Events(&history.Query{Events: true, Kinds: []history.Kind{history.VersionChanged}}, nowMs()).Events {
			got = append(got, *e.Settings[0].Old+">"+*e.Settings[0].New)
		}
		if diff := cmp.Diff([]string{">1.0.0", "1.0.0>1.1.0", "1.1.0>1.0.0"}, got); diff != "" {
			t.Error(diff)
		}
	})
}

func TestAnEventTakesEffectWhenARunningNodeAppliesIt(t *testing.T) {
	withNode(t, func(n *node) {
		proposed := history.Event{AtMs: nowMs(), Kind: history.LeadersChanged, Key: "k"}
		n.pass(30) // without a quorum
		n.NoteMetadata(9, proposed.AtMs, []history.Event{proposed})
		witnessed := n.Events(&history.Query{Events: true, Kinds: []history.Kind{proposed.Kind}}, nowMs()).Events
		if merged := history.Merge(append(witnessed, proposed)); len(merged) != 1 || merged[0].EffectiveMs() != nowMs() {
			t.Errorf("%+v", merged)
		}
	})
}

func FuzzPulse(f *testing.F) {
	const golden = "alive 9 stopped true behind false metadata 7 8 a74d2c30"
	sample := pulse{aliveMs: 9, stopped: true, noted: position{7, 8}}.bytes()
	if strings.TrimSpace(string(sample)) != golden {
		f.Fatalf("the format has changed: %s", sample)
	}
	f.Add(sample)
	f.Fuzz(func(t *testing.T, b []byte) {
		if _, ok := parsePulse(b); ok && len(b) != pulseBytes {
			t.Errorf("%q is taken", b)
		}
	})
}
