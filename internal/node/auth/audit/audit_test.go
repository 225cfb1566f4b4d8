package audit

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

func options(path string) Options {
	return Options{Path: path, MaxBytes: 1 << 20, MaxFiles: 3, Kinds: []Kind{Login, Denial, Change, Access}, Node: 7, Logger: slog.New(slog.DiscardHandler)}
}

// disk is a sink that can be full or hang.
type disk struct {
	mu   sync.Mutex
	text []byte
	full bool
	hang chan struct{}
}

func (d *disk) append(lines []byte) (int, error) {
	if d.hang != nil {
		<-d.hang
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.full {
		return 0, syscall.ENOSPC
	}
	d.text = append(d.text, lines...)
	return len(lines), nil
}

func (d *disk) close() error { return nil }

func (d *disk) fill(full bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.full = full
}

// read is a line as another program reads it.
type read struct {
	Event
	Time, Since string
	Node, Count int
}

func parse(t testing.TB, text []byte) (lines []read) {
	t.Helper()
	for raw := range bytes.Lines(text) {
		var l read
		if err := json.Unmarshal(raw, &l); err != nil {
			t.Fatalf("%q: %v", raw, err)
		}
		lines = append(lines, l)
	}
	return lines
}

// totals adds up the events of each kind.
func totals(lines []read) map[Kind]int {
	sum := map[Kind]int{}
	for _, l := range lines {
		sum[l.Kind] += max(1, l.Count)
	}
	return sum
}

// pass lets the clock of a bubble run.
func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func TestRepeatsAreCountedButEveryChangeHasItsLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &disk{}
		l := start(options(""), d)
		for port := range uint16(3) {
			l.Record(Event{Kind: Denial, Result: Denied, Principal: "User:ann", Host: "::1", Port: 5000 + port, Resource: "a<b"})
			l.Record(Event{Kind: Change, Result: OK, Resource: "t"})
			pass(time.Second)
		}
		pass(countFor)
		l.Close(t.Context())
		want := `{"time":"2000-01-01T00:00:00.000Z","node":7,"event":"started"}
{"time":"2000-01-01T00:00:00.000Z","node":7,"event":"denial","result":"denied","principal":"User:ann","host":"::1","port":5000,"resource":"a<b"}
{"time":"2000-01-01T00:00:00.000Z","node":7,"event":"change","result":"ok","resource":"t"}
{"time":"2000-01-01T00:00:01.000Z","node":7,"event":"change","result":"ok","resource":"t"}
{"time":"2000-01-01T00:00:02.000Z","node":7,"event":"change","result":"ok","resource":"t"}
{"time":"2000-01-01T00:00:02.000Z","node":7,"event":"denial","result":"denied","principal":"User:ann","host":"::1","resource":"a<b","count":2,"since":"2000-01-01T00:00:01.000Z"}
{"time":"2000-01-01T00:00:13.000Z","node":7,"event":"stopped"}
`
		if diff := cmp.Diff(want, string(d.text)); diff != "" {
			t.Error(diff)
		}
	})
}

func TestAHangingDiskHoldsUpNobodyAndAFloodHidesNoChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &disk{hang: make(chan struct{})}
		l := start(options(""), d)
		synctest.Wait()
		const flood = maxQueued + 100
		for i := range flood {
			l.Record(Event{Kind: Access, Resource: fmt.Sprint(i)})
		}
		l.Record(Event{Kind: Change, Result: "GROUP_AUTHORIZATION_FAILED"}) // anybody can ask for this
		l.Record(Event{Kind: Change, Result: OK})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := l.Close(ctx); err == nil {
			t.Error("Close does not tell that events are not written")
		}
		close(d.hang)
		l.Close(t.Context())
		const kept = maxQueued / 4 * 3
		if diff := cmp.Diff(map[Kind]int{Started: 1, Access: kept, Change: 1, Dropped: flood + 1 - kept, Stopped: 1}, totals(parse(t, d.text))); diff != "" {
			t.Error(diff)
		}
	})
}

func TestFloodOfRefusalsIsCountedAndTakesLittleRoom(t *testing.T) {
	long := strings.Repeat("\x01", 500)
	for name, event := range map[string]func(i int) Event{
		"denials": func(i int) Event {
			return Event{Kind: Denial, Result: Denied, Principal: "User:x", ClientID: long, Resource: fmt.Sprint(i)}
		},
		"failed logins": func(i int) Event { return Event{Kind: Login, Result: Failed, Host: "::1", Claimed: fmt.Sprint(i)} },
		"refused changes": func(int) Event {
			return Event{Kind: Change, Result: "GROUP_AUTHORIZATION_FAILED", Principal: "User:x", Resource: long}
		},
		"many addresses": func(i int) Event { return Event{Kind: Login, Result: Failed, Host: fmt.Sprint("fd00::", i)} },
	} {
		synctest.Test(t, func(t *testing.T) {
			d := &disk{}
			l := start(options(""), d)
			const flood = 20_000
			for i := range flood {
				l.Record(event(i))
				if i%2000 == 0 {
					pass(countFor)
				}
			}
			l.Record(Event{Kind: Access, Result: OK, Principal: "User:x", Resource: "payroll"})
			l.Record(Event{Kind: Denial, Result: Denied, Principal: "User:ann", Resource: "orders"})
			pass(budgetPeriod)
			late := event(flood)
			late.API = "an hour later"
			l.Record(late)
			l.Close(t.Context())
			limit, kept := 2*minBudgetBytes, []string{"payroll", "an hour later", "orders"}
			if name == "many addresses" {
				limit, kept = sharedBudgets*limit, kept[:2]
			}
			lines := parse(t, d.text)
			if sum := totals(lines); len(d.text) > limit || sum[Denial]+sum[Login]+sum[Change] != flood+2 {
				t.Errorf("%s: %d bytes tell of %v", name, len(d.text), sum)
			}
			for _, text := range kept {
				if !bytes.Contains(d.text, []byte(text)) {
					t.Errorf("%s: no line has %q", name, text)
				}
			}
		})
	}
}

func TestDirectionMarksAreEscapedAndMeanTheSame(t *testing.T) {
	const id = "é\u202e\u009b\x7f\U000e0041"
	d := &disk{}
	l := start(options(""), d)
	l.Record(Event{Kind: Login, ClientID: id})
	l.Close(t.Context())
	if !bytes.Contains(d.text, []byte(`"é\u202e\u009b\u007f\udb40\udc41"`)) || parse(t, d.text)[1].ClientID != id {
		t.Errorf("%+q", d.text)
	}
}

func TestEveryEventIsWrittenOrCountedWhateverTheDiskDoes(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		steps := rapid.SliceOfN(rapid.IntRange(0, 7), 1, 60).Draw(rt, "steps")
		synctest.Test(t, func(t *testing.T) {
			d, events := &disk{}, 2 // with the start and the stop
			l := start(options(""), d)
			for _, step := range steps {
				switch step {
				case 0, 1:
					d.fill(step == 0)
				case 2, 3:
					pass([]time.Duration{time.Second, countFor}[step-2])
				default:
					l.Record(Event{Kind: options("").Kinds[step-4]})
					events++
				}
			}
			pass(time.Second)
			d.fill(false)
			l.Close(t.Context())
			sum, all := totals(parse(t, d.text)), 0
			for _, n := range sum {
				all += n
			}
			written, dropped := l.Counts()
			if all != events || int(dropped) != sum[Dropped] || int(written+dropped) != events {
				t.Errorf("steps %v: %d events, but the file has %v, and the counts are %d and %d", steps, events, sum, written, dropped)
			}
		})
	})
}

type conn chan struct{}

func (c conn) Done() <-chan struct{} { return c }

func TestAConnectionIsToldOfOnceAndForgottenWhenItEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := start(options(""), &disk{})
		defer l.Close(t.Context())
		a, b := make(conn), make(conn)
		first := func(c conn, op, topic string) bool { return l.First(c, Use{Access, op, "Topic", topic, ""}) }
		got := []bool{first(a, "Read", "t"), first(a, "Read", "t"), first(a, "Write", "t"), first(a, "Read", "u"), first(b, "Read", "t")}
		if diff := cmp.Diff([]bool{true, false, true, true, true}, got); diff != "" {
			t.Error(diff)
		}
		if n := testing.AllocsPerRun(100, func() { first(a, "Read", "t") }); n != 0 {
			t.Errorf("%v allocations for a topic that is known", n)
		}
		close(a)
		pass(countFor)
		_, hasA := l.conns.Load(a)
		if _, hasB := l.conns.Load(b); hasA || !hasB {
			t.Errorf("remembered: the closed connection %v, the open one %v", hasA, hasB)
		}
	})
}

func TestNoTextForgesALineOrMakesALongOne(t *testing.T) {
	d := &disk{}
	o := options("")
	o.Kinds = []Kind{Login}
	l := start(o, d)
	l.Record(Event{Kind: Login, Principal: "x\n{\"event\":\"change\"}\xff", ClientID: strings.Repeat("é", 30_000)})
	l.Record(Event{Kind: Change})
	l.Close(t.Context())
	if diff := cmp.Diff(map[Kind]int{Started: 1, Login: 1, Stopped: 1}, totals(parse(t, d.text))); diff != "" || len(d.text) > 1000 {
		t.Errorf("%d bytes; %s", len(d.text), diff)
	}
}

func mustOpen(t *testing.T, o Options) *file {
	t.Helper()
	f, err := openFile(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.close() })
	return f
}

func contents(dir string) map[string]string {
	found := map[string]string{}
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		text, _ := os.ReadFile(filepath.Join(dir, e.Name()))
		found[e.Name()] = string(text)
	}
	return found
}

func TestFilesRotateBetweenLinesAndAreTheOwnersAlone(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "new")
	o := options(filepath.Join(dir, "audit"))
	o.MaxBytes = 7
	f := mustOpen(t, o)
	const lines = "a1\na2\nb1\nb2\nlonger than a file\nd1\nd2\ne1\n"
	if n, err := f.append([]byte(lines)); n != len(lines) || err != nil {
		t.Fatal(n, err)
	}
	want := map[string]string{"audit": "e1\n", "audit.1": "d1\nd2\n", "audit.2": "longer than a file\n", "audit.3": "b1\nb2\n"}
	if diff := cmp.Diff(want, contents(dir)); diff != "" {
		t.Error(diff)
	}
	if info, _ := os.Stat(o.Path); info.Mode().Perm() != 0o600 {
		t.Errorf("the mode is %v", info.Mode())
	}
}

func TestTheFileSurvivesACrashAndBeingMoved(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "audit")
	os.WriteFile(path, []byte("whole\nto"), 0o600)
	f := mustOpen(t, options(path))
	f.append([]byte("next\n"))
	os.Rename(path, path+"-moved")
	f.append([]byte("last\n"))
	if diff := cmp.Diff(map[string]string{"audit": "last\n", "audit-moved": "whole\nto\nnext\n"}, contents(dir)); diff != "" {
		t.Error(diff)
	}
}

func TestALinkIsWrittenButNeverRotated(t *testing.T) {
	dir := t.TempDir()
	o := options(filepath.Join(dir, "link"))
	o.MaxBytes = 2
	os.Symlink("target", o.Path)
	mustOpen(t, o).append([]byte("a\nb\n"))
	if diff := cmp.Diff(map[string]string{"link": "a\nb\n", "target": "a\nb\n"}, contents(dir)); diff != "" {
		t.Error(diff)
	}
}

func TestAPathThatCannotBeAFileIsRefused(t *testing.T) {
	if _, err := Open(options(t.TempDir())); err == nil || !strings.Contains(err.Error(), "is a directory") {
		t.Errorf("got %v", err)
	}
}
