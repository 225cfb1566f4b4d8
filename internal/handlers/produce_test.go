package handlers

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/kerrors"
	"github.com/tidemark-io/tidemark/internal/network"
	"github.com/tidemark-io/tidemark/internal/wire"
)

// TestTransactionalClientsAreReported: a client that asks for transactions again and again is
// refused each time, and the log names it once a minute.
func TestTransactionalClientsAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		b := NewBroker(BrokerDeps{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		req := kmsg.NewPtrInitProducerIDRequest()
		req.TransactionalID, req.ProducerID, req.ProducerEpoch = kmsg.StringPtr("payments-1"), -1, -1
		for range 119 {
			resp := b.initProducerID(t.Context(), &network.Request{Header: wire.RequestHeader{ClientID: "payments"}}, req)
			if kerrors.Code(resp.ErrorCode) != kerrors.UnsupportedVersion {
				t.Fatalf("answered %v", kerrors.Code(resp.ErrorCode))
			}
			time.Sleep(time.Second)
		}
		if n := strings.Count(log.String(), "client=payments transactional.id=payments-1"); n != 2 {
			t.Errorf("%d warnings in two minutes:\n%s", n, &log)
		}
	})
}

// Real clients never get as far as InitProducerId: they look for their coordinator first.
func TestLookingForATransactionCoordinatorIsReported(t *testing.T) {
	var log bytes.Buffer
	b := NewBroker(BrokerDeps{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	b.coordinator(t.Context(), &network.Request{Header: wire.RequestHeader{ClientID: "payments"}}, 1, "payments-1", "PLAINTEXT")
	if !strings.Contains(log.String(), "client=payments transactional.id=payments-1") {
		t.Errorf("the log has %q", &log)
	}
}
