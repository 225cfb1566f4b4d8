package handlers

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// noSASL answers SaslHandshake (17) and SaslAuthenticate (36) on a listener without SASL. On the others, package
// network answers them itself.
func noSASL[H any](_ H, _ context.Context, _ *network.Request, req any) kmsg.Response { //nolint:revive // the signature of a handler
	if _, ok := req.(*kmsg.SASLHandshakeRequest); ok {
		return &kmsg.SASLHandshakeResponse{ErrorCode: int16(kerrors.IllegalSASLState)}
	}
	return &kmsg.SASLAuthenticateResponse{
		ErrorCode: int16(kerrors.IllegalSASLState), ErrorMessage: new("SaslAuthenticate request received after successful authentication"),
	}
}
