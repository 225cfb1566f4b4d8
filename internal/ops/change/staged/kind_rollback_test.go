package staged

import (
	"strings"
	"testing"
)

func TestARollbackThatHasRunNeverClaimsThatNothingChanged(t *testing.T) {
	p, s := Plan{Kind: Rollback, Handover: &Handover{Mirror: "old"}}, NewState(Rollback)
	if undo := p.Undo(&s); !strings.HasSuffix(undo, Unchanged) || p.HasWritten(&s) {
		t.Errorf("before the first step: %s", undo)
	}
	for _, e := range []Entry{
		{Step: Stop, Event: Begun}, {Step: Stop, Event: Stopped, Note: "why"}, {Step: Stop, Event: Resumed}, {Step: Stop, Event: Done},
		{Step: Drain, Event: Begun}, {Step: Drain, Event: Acting}, {Step: Drain, Event: Done},
	} {
		s.Replay(Rollback, e)
		if undo := p.Undo(&s); !strings.Contains(undo, "copied to old") || !p.HasWritten(&s) {
			t.Errorf("after %s %s: %s", e.Step, e.Event, undo)
		}
	}
}

func TestAPausedOutboxIsAChange(t *testing.T) {
	p, s := Plan{Kind: Partitions, Outbox: "sqlite:a.db"}, State{Step: Stop}
	if undo := p.Undo(&s); !strings.HasSuffix(undo, Unchanged) {
		t.Errorf("before the stop step: %s", undo)
	}
	s.Replay(Partitions, Entry{Step: Stop, Event: Begun})
	if undo := p.Undo(&s); !strings.Contains(undo, "outbox is paused") {
		t.Errorf("in the stop step: %s", undo)
	}
}
