package sharepartition

import (
	"slices"
	"testing"

	"github.com/tidemark-io/tidemark/internal/extension/sharereport"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

func TestDelayedLetterSettlesItsRejectionOnlyIfThatCanBeStored(t *testing.T) {
	for _, level2 := range []bool{false, true} {
		b := newBench(t, 2, func(c *Config) { c.DeadLetters, c.StoreArchiving = true, level2 })
		b.fetch("w", 1)
		early := b.ack("w", 0, 0, Reject)
		b.q.NextLetters()
		b.q.LettersDelayed()
		late := b.ack("w", 1, 1, Reject)
		if b.q.Settled(early) || b.q.Settled(late) {
			t.Fatal("a rejection is settled without a write")
		}
		w := b.store()
		if b.q.Settled(early) != level2 || b.q.Settled(late) != level2 || len(w.Batches) > 0 != level2 || b.q.Start() != 0 {
			t.Fatalf("level 2: %v; after %+v", level2, w)
		}
		next := Load(b.q.Config, 2, Stored{Batches: w.Batches})
		if letters, _ := next.NextLetters(); level2 && (len(letters) != 1 || letters[0] != Letter{0, 1, 1, sharereport.LossRejected}) {
			t.Errorf("the next leader writes %v", letters)
		}
	}
}

func TestRewindKeepsALetterThatIsDue(t *testing.T) {
	due := recordschema.StateBatch{First: 1, Last: 1, State: recordschema.Archiving, Deliveries: 1}
	b := newBench(t, 1, nil)
	b.q = Load(b.q.Config, 2, Stored{Batches: []recordschema.StateBatch{due, {First: 2, Last: 9, State: recordschema.Acknowledged, Deliveries: 1}}})
	b.q.Rewind(5)
	if w := b.store(); !w.Replace || !slices.Contains(w.Batches, due) {
		t.Errorf("%+v", w)
	}
}

func TestManyRejectionsHideNoOtherLoss(t *testing.T) {
	b := newBench(t, 2, nil)
	b.q.LogStartMoved(b.now, 2)
	for range 2 * sharereport.MaxRuns {
		at := b.fetch("w", 1)[0].First
		b.ack("w", at, at, Accept)
		b.ack("w", at+1, at+1, Reject)
		b.store()
	}
	if l := b.q.notes.Losses; len(l) != sharereport.MaxRuns || l[0].Reason != sharereport.LossExpired || l[len(l)-1].Last != b.q.Start()-1 {
		t.Errorf("%+v", l)
	}
}

func TestReportNamesWhatAWorkerHasHeldLongest(t *testing.T) {
	b := newBench(t, 1, nil)
	b.fetch("other", 1)
	b.fetch("w", 1)
	b.q.Leave(b.now, "other")
	b.store()
	b.pass(30)
	b.wantFetch("w", 1, Acquired{0, 0, 2})
	if w := b.q.Report(b.now, 2).Workers; len(w) != 1 || w[0].Held != 2 || w[0].Oldest != 1 || w[0].HeldForMs != 30 {
		t.Errorf("%+v", w)
	}
}

func TestNewNotesSayNothingOfWhatApacheKafkaHasArchived(t *testing.T) {
	b := newBench(t, 1, nil)
	stored := Stored{Start: 3, Batches: []recordschema.StateBatch{
		{First: 5, Last: 6, State: recordschema.Archived, Deliveries: 1}, {First: 7, Last: 9, State: recordschema.Acknowledged, Deliveries: 1},
	}}
	if from := Load(b.q.Config, 2, stored).Report(b.now, 10).Notes.CompleteFrom; from != 7 {
		t.Errorf("new notes are complete from %d", from)
	}
	w := Load(b.q.Config, 2, stored).Report(b.now, 10)
	if back, err := sharereport.ParseNotes(w.Notes.Append(nil)); err != nil || !back.Inherited {
		t.Errorf("the stored notes claim to know all losses: %+v, %v", back, err)
	}
	if Begin(b.q.Config, 2, 3).Report(b.now, 10).Notes.Inherited {
		t.Error("a queue that begins here has inherited something")
	}
	stored.Notes = &sharereport.Notes{CompleteFrom: 1}
	if from := Load(b.q.Config, 2, stored).Report(b.now, 10).Notes.CompleteFrom; from != 1 {
		t.Errorf("stored notes are complete from %d", from)
	}
}
