package wire

import (
	"encoding/binary"
	"fmt"
	"net/netip"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/security/principal"
)

// Seal puts a client's request into an Envelope (KIP-590), with its principal and address. The principal
// has the form of Kafka's DefaultPrincipalData, version 0.
func Seal(who *principal.Identity, h RequestHeader, req kmsg.Request) *kmsg.EnvelopeRequest {
	req.SetVersion(h.Version)
	name := kbin.AppendCompactString(kbin.AppendCompactString([]byte{0, 0}, who.Principal.Type), who.Principal.Name)
	return &kmsg.EnvelopeRequest{
		RequestData:       req.AppendTo(AppendRequestHeader(nil, h)),
		RequestPrincipal:  append(kbin.AppendBool(name, who.ByToken), 0),
		ClientHostAddress: who.Address.Addr().AsSlice(),
	}
}

// Sender returns the client whose request an Envelope holds. It has no port, listener or mechanism.
func Sender(env *kmsg.EnvelopeRequest) (principal.Identity, error) {
	r := kbin.Reader{Src: env.RequestPrincipal}
	version := r.Int16()
	who := principal.Identity{Principal: principal.Principal{Type: r.CompactString(), Name: r.CompactString()}, ByToken: r.Bool()}
	if !r.Ok() || version != 0 {
		return principal.Identity{}, fmt.Errorf("%w: the principal in an Envelope", ErrMalformed)
	}
	addr, ok := netip.AddrFromSlice(env.ClientHostAddress)
	if !ok {
		return principal.Identity{}, fmt.Errorf("%w: an address of %d bytes in an Envelope", ErrMalformed, len(env.ClientHostAddress))
	}
	who.Address = netip.AddrPortFrom(addr.Unmap(), 0)
	return who, nil
}

// Unseal returns the response to req, which was sealed with the header h.
func Unseal(env *kmsg.EnvelopeResponse, h RequestHeader, req kmsg.Request) (kmsg.Response, error) {
	body, err := ParseResponseHeader(env.ResponseData, h)
	if err != nil {
		return nil, err
	}
	resp := req.ResponseKind()
	resp.SetVersion(h.Version)
	if err := resp.ReadFrom(body); err != nil {
		return nil, fmt.Errorf("%w: the answer to %v in an Envelope: %w", ErrMalformed, h, err)
	}
	return resp, nil
}

// sealedHeapBytes is Cost.HeapBytes for the request inside the well-formed body of an Envelope.
func sealedHeapBytes(body []byte) int {
	r := kbin.Reader{Src: body}
	frame := r.CompactBytes()
	if len(frame) < 2 {
		return 0
	}
	if api, ok := apis.ByKey(int16(binary.BigEndian.Uint16(frame))); !ok || !api.Broker || !api.Controller {
		return 0 // it cannot be forwarded, and is never decoded
	}
	h, inner, err := ParseRequestHeader(frame)
	if err != nil {
		return 0
	}
	return Estimate(h, inner).HeapBytes
}
