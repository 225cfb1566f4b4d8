package rest

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/tidemark-io/tidemark/internal/node/registry"
	"github.com/tidemark-io/tidemark/internal/security/httplimit"
)

func TestOneUserNeverHoldsAllPlacesForParsing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newParsers(2)
		take := func(user string) func() {
			ctx, cancel := context.WithTimeout(t.Context(), parserPatience)
			defer cancel()
			return p.take(ctx, httplimit.User(user))
		}
		first := take("greedy")
		if first == nil || take("greedy") != nil {
			t.Fatal("one user must get exactly one of two places")
		}
		second := take("other")
		if second == nil || take("third") != nil {
			t.Fatal("another user must get the last place")
		}
		first()
		second()
		if len(p.holders) != 0 || len(p.places) != 0 {
			t.Errorf("%d users and %d places are left", len(p.holders), len(p.places))
		}
	})
}

func TestARequestThatParsesNothingNeedsNoPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := &request{api: &API{parsers: newParsers(2)}, ctx: t.Context(), holder: httplimit.User("app")}
		defer q.api.parsers.take(t.Context(), q.holder)()
		if err := q.parsing(registry.NewState(), func(*registry.State) error { return nil }); err != nil {
			t.Error(err)
		}
	})
}
