package handlers

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/tidemark-io/tidemark/internal/extension/history"
)

func TestALossThatTheDiskHasRefusedIsStillTold(t *testing.T) {
	losses := []history.Event{{AtMs: 1, Kind: history.Lost, Key: "early"}, {AtMs: 2, Kind: history.Lost, Key: "stored"}, {AtMs: 3, Kind: history.Lost, Key: "refused"}}
	a := history.Answer{Events: []history.Event{losses[1]}}
	addUnstoredLosses(&a, &history.Query{Events: true, FromMs: 2}, losses)
	if diff := cmp.Diff(losses[1:], a.Events); diff != "" {
		t.Error(diff)
	}
}
