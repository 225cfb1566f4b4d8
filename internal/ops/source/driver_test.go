package source_test

import (
	"testing"

	"github.com/tidemark-io/tidemark/consumer/effect"
	"github.com/tidemark-io/tidemark/internal/ops/source"
	_ "github.com/tidemark-io/tidemark/internal/ops/source/drivers" // for all tests of this directory
)

func TestASharedIDIsThatOfTheInbox(t *testing.T) {
	for _, from := range []string{"", "/topics/orders"} {
		if got, want := source.SharedID("7", from), effect.SharedID("7", from); got != want {
			t.Errorf("got %q, and the inbox has %q", got, want)
		}
	}
}
