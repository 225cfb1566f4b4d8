package mirrorfetch

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
)

// brokers is a source whose client file names a and b.
type brokers struct {
	Client
	down     []string
	answered []string
}

func (*brokers) Bootstrap() []string       { return []string{"a", "b"} }
func (*brokers) Link(error) mirroring.Link { return mirroring.LinkSilent }

func (b *brokers) Request(_ context.Context, address string, req kmsg.Request) (kmsg.Response, bool, error) {
	if slices.Contains(b.down, address) {
		return nil, false, errors.New("refused")
	}
	b.answered = append(b.answered, address)
	return req.ResponseKind(), false, nil
}

// A broker that answers may have old metadata for good, or belong to another cluster by now.
func TestLookUpsReturnToTheAddressesOfTheClientFileInTurn(t *testing.T) {
	source := &brokers{down: []string{"a", "b"}}
	l := &link{client: source, known: []string{"c"}}
	for range 3 {
		if _, _, err := l.askForMetadata(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		source.down = nil
		l.turned = time.Now().Add(-2 * turnInterval)
	}
	if want := []string{"c", "b", "a"}; !slices.Equal(source.answered, want) {
		t.Errorf("the answers came from %q, want %q", source.answered, want)
	}
}
