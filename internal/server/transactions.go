package server

import (
	"fmt"

	"github.com/tidemark-io/tidemark/internal/config"
	"github.com/tidemark-io/tidemark/internal/coordinator/txnservice"
	"github.com/tidemark-io/tidemark/internal/lifecycle"
	"github.com/tidemark-io/tidemark/internal/metadata/image"
	"github.com/tidemark-io/tidemark/internal/telemetry"
)

const (
	// peerTimeoutMs is a little above the time for which another broker waits for its replicas.
	peerTimeoutMs = 8000
	// peerRequests is how many transactions can wait on one connection.
	peerRequests = 100
)

func (s *Server) openTransactions() {
	s.brokers = lifecycle.NewPeers(lifecycle.ChannelOptions{
		ClientID: fmt.Sprintf("broker-%d-txn", s.cfg.NodeID), Dial: s.dialPeer, MaxInFlight: peerRequests,
		Config: config.LifecycleConfig{ControllerSocketTimeoutMs: peerTimeoutMs}, Logger: s.log,
	}, s.replicas.AddressOf)
	s.transactions = txnservice.New(txnservice.Options{
		NodeID: s.cfg.NodeID, Config: s.cfg.Transactions, Replicas: s.replicas, Groups: s.groups, ProducerIDs: s.producers,
		Image: func() *image.Image { return s.loader.Image() }, Send: s.brokers.Try, InDoubt: s.mayBeDeposed, Logger: s.log,
	})
}

func (s *Server) transactionSample() telemetry.TransactionSample {
	st := s.transactions.Stats()
	out := telemetry.TransactionSample{Committed: st.Committed, Aborted: st.Aborted, TimedOut: st.TimedOut, Torn: st.Torn, Rescued: st.Rescued}
	for _, o := range st.Hanging {
		out.Hanging = append(out.Hanging, telemetry.HangingTransaction{Topic: o.TP.Topic, Partition: o.TP.Partition, ProducerID: o.Producer.ID, FirstOffset: o.FirstOffset})
	}
	return out
}
