package peer

import (
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/peer/peertest"
)

func TestSlowRequestToAPeerHoldsUpNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const slow, quick = 1, 2
		f := peertest.New(t)
		f.SetAnswer(func(req kmsg.Request) kmsg.Response {
			if req.(*kmsg.AllocateProducerIDsRequest).BrokerID == slow {
				<-t.Context().Done()
			}
			return allocated(0)
		})
		p := NewPeers(ChannelOptions{Dialer: &Dialer{Connect: f.Connect}, Timeout: testTimeout}, func(int32) (string, error) { return "a:1", nil })
		defer p.Close()
		try := func(kind int32) error {
			_, err := p.Try(t.Context(), 1, allocateRequest(kind))
			return err
		}
		givenUp := make(chan error, 1)
		go func() { givenUp <- try(slow) }()
		synctest.Wait()
		if err := try(quick); err != nil || len(givenUp) > 0 {
			t.Errorf("beside the slow request: %v", err)
		}
		if <-givenUp == nil {
			t.Error("the slow request was answered")
		}
		if err := try(quick); err != nil {
			t.Errorf("after the slow request: %v", err)
		}
	})
}
