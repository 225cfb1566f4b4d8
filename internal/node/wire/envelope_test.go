package wire

import (
	"net/netip"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/security/principal"
)

// FuzzEnvelope: whatever is read from an Envelope survives being sealed again.
func FuzzEnvelope(f *testing.F) {
	h, req := RequestHeader{Key: int16(kmsg.CreateTopics), Version: 7}, &kmsg.CreateTopicsRequest{}
	env := Seal(&principal.Identity{Principal: principal.User("ann"), ByToken: true, Address: netip.MustParseAddrPort("[::1]:0")}, h, req)
	f.Add(env.RequestData, env.RequestPrincipal, env.ClientHostAddress)
	f.Fuzz(func(t *testing.T, data, name, address []byte) {
		in := &kmsg.EnvelopeRequest{RequestData: data, RequestPrincipal: name, ClientHostAddress: address}
		if Estimate(RequestHeader{Key: in.Key()}, in.AppendTo(nil)).HeapBytes <= 0 {
			t.Fatal("an Envelope is free of charge")
		}
		who, err := Sender(in)
		if err != nil {
			return
		}
		if again, err := Sender(Seal(&who, h, req)); err != nil || again != who {
			t.Fatalf("%+v becomes %+v: %v", who, again, err)
		}
	})
}

func TestEnvelopeIsChargedForItsContents(t *testing.T) {
	h, req := RequestHeader{Key: int16(kmsg.CreateTopics), Version: 7}, &kmsg.CreateTopicsRequest{Topics: make([]kmsg.CreateTopicsRequestTopic, 1000)}
	env := Seal(&principal.Identity{}, h, req)
	if outer, inner := Estimate(RequestHeader{Key: env.Key()}, env.AppendTo(nil)).HeapBytes, Estimate(h, req.AppendTo(nil)).HeapBytes; outer <= inner {
		t.Errorf("%d bytes are charged for a request that takes %d", outer, inner)
	}
}
