package outbox

import (
	"testing"
	"time"
)

// testHold holds an outbox while a publisher has its lease. Nobody can publish until the
// release, and then every event is published once.
func testHold(b *bench) {
	b.add(order("a", 1))
	b.run(1, 0)
	b.add(order("a", 2), order("a", 3))
	ctx, p := b.t.Context(), b.publisher()
	p.o.Lease = time.Hour // so that it does not run out by itself
	if held, err := p.acquire(ctx); err != nil || !held {
		b.t.Fatal(held, err)
	}
	for range 2 { // the second call changes nothing
		if err := Hold(ctx, b.db.DB, "shop", "a test"); err != nil {
			b.t.Fatal(err)
		}
	}
	if err := p.renew(ctx, b.db.DB, ends{}); err == nil {
		b.t.Error("the publisher still has its lease")
	}
	if held, err := b.publisher().acquire(ctx); err != nil || held {
		b.t.Errorf("another publisher has the lease: %v %v", held, err)
	}
	for _, want := range []bool{true, false} {
		if released, err := Release(ctx, b.db.DB, "shop"); err != nil || released != want {
			b.t.Errorf("released %v %v, want %v", released, err, want)
		}
	}
	if held, err := b.publisher().acquire(ctx); err != nil || held {
		b.t.Errorf("the release has cut the last lease short: %v %v", held, err)
	}
	b.expireLease()
	b.run(1, 0)
	b.check([]string{"a"}, 3)
}

func TestReleaseOfNothing(t *testing.T) {
	b, _ := onFake(t)
	if released, err := Release(t.Context(), b.db.DB, "shop"); err != nil || released {
		t.Errorf("%v %v", released, err)
	}
}
