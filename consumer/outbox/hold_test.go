package outbox

import (
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/wait"
)

// testHold holds an outbox while a publisher has its lease. Nobody can publish until the
// release, and then every event is published once.
func testHold(b *bench) {
	b.add(order("a", 1))
	b.run(1, 0)
	b.add(order("a", 2), order("a", 3))
	ctx, p := b.t.Context(), b.publisher()
	for held := false; !held; _ = wait.Sleep(ctx, 5*time.Millisecond) { // the publisher of run may have kept its lease
		var err error
		if held, err = p.acquire(ctx); err != nil {
			b.t.Fatal(err)
		}
	}
	for range 2 { // the second call changes nothing
		if err := Hold(ctx, b.db, "shop", "a test"); err != nil {
			b.t.Fatal(err)
		}
	}
	if err := p.renew(ctx, b.db, ends{}); err == nil {
		b.t.Error("the publisher still has its lease")
	}
	if held, err := b.publisher().acquire(ctx); err != nil || held {
		b.t.Errorf("another publisher has the lease: %v %v", held, err)
	}
	for _, want := range []bool{true, false} {
		if released, err := Release(ctx, b.db, "shop"); err != nil || released != want {
			b.t.Errorf("released %v %v, want %v", released, err, want)
		}
	}
	b.run(1, 0)
	b.check([]string{"a"}, 3)
}

func TestReleaseOfNothing(t *testing.T) {
	b, _ := onFake(t)
	if released, err := Release(t.Context(), b.db, "shop"); err != nil || released {
		t.Errorf("%v %v", released, err)
	}
}
