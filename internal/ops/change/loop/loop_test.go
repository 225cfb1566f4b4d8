package loop

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tidemark-io/tidemark/internal/ops/change/staged"
)

// scripted is an engine that always gives one order, and lets do carry it out.
type scripted struct {
	order staged.Order
	reads int
	do    func(reads int) Outcome
}

func (e *scripted) Read(context.Context) error { e.reads++; return nil }
func (e *scripted) Decide() staged.Order       { return e.order }
func (e *scripted) Do(context.Context, staged.Order) (Outcome, error) {
	return e.do(e.reads), nil
}

var waits = staged.Decision{Word: staged.Waits, Text: "a wave begins"}

func TestAnActionThatKeepsFailingIsAnnouncedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var said []string
		tools := Tools{Wait: time.Minute, Say: func(_ staged.Name, d staged.Decision) { said = append(said, d.Text) }}
		e := &scripted{order: staged.Order{Decision: waits, Action: staged.Submit}}
		e.do = func(int) Outcome { return Outcome{Decision: Retry(errors.New("no controller"))} }
		_, err := Run(t.Context(), tools, staged.Move, e)
		if want := []string{"a wave begins", "no controller; it is tried again"}; err != nil || !slices.Equal(said, want) {
			t.Errorf("it has said %q, with the error %v", said, err)
		}
	})
}

func TestTheLimitOfTheWaitYieldsToNewActionsAndToProgress(t *testing.T) {
	for name, busy := range map[string]func() Outcome{
		"action":   func() Outcome { return Outcome{Decision: waits, ReadAgain: true} },
		"progress": func() Outcome { return Outcome{Decision: waits, Pace: Pace{ProgressAt: time.Now()}} },
	} {
		synctest.Test(t, func(t *testing.T) {
			e := &scripted{do: func(reads int) Outcome {
				if reads < 5 {
					return busy()
				}
				return Outcome{Decision: waits}
			}}
			_, err := Run(t.Context(), Tools{Wait: time.Millisecond, WhileMoving: true}, staged.Move, e)
			if err != nil || e.reads != 5 {
				t.Errorf("%s: %d readings, want 5; error %v", name, e.reads, err)
			}
		})
	}
}

func TestAnInterruptedStepReturnsItsLastDecision(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		e := &scripted{do: func(int) Outcome { return Outcome{Decision: waits} }}
		if d, err := Run(ctx, Tools{}, staged.Move, e); err != nil || d.Text != waits.Text {
			t.Errorf("%+v, error %v", d, err)
		}
	})
}
