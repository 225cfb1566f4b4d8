package server

import (
	"fmt"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/coordinator/txnservice"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/peer"
	"github.com/tidemark-io/tidemark/internal/node/telemetry"
)

const (
	// peerTimeout is a little above the time for which another broker waits for its replicas.
	peerTimeout = 8 * time.Second
	// peerRequests is how many transactions can wait on one connection.
	peerRequests = 100
)

func (b *brokerRole) openTransactions() {
	b.brokers = peer.NewPeers(peer.ChannelOptions{
		ClientID: fmt.Sprintf("broker-%d-txn", b.cfg.NodeID), Dialer: b.toBrokers, MaxInFlight: peerRequests,
		Timeout: peerTimeout, Logger: b.log,
	}, b.replicas.AddressOf)
	b.onStop(stopServices, infallible(b.brokers.Close))
	b.transactions = txnservice.New(txnservice.Options{
		NodeID: b.cfg.NodeID, Config: b.cfg.Transactions, Replicas: b.replicas, Groups: b.groups, ProducerIDs: b.producers,
		Image: func() *image.Image { return b.loader.Image() }, Send: b.brokers.Try, InDoubt: b.replicas.InDoubt, Logger: b.log,
		Expiry: b.transactionalIDExpiry, Memory: b.memory,
	})
	b.onStop(stopServices, infallible(b.transactions.Close))
	b.collect(func(m *telemetry.Registry) { m.CollectTransactions(b.transactionSample) })
}

func (b *brokerRole) transactionSample() telemetry.TransactionSample {
	st := b.transactions.Stats()
	out := telemetry.TransactionSample{Committed: st.Committed, Aborted: st.Aborted, TimedOut: st.TimedOut, Torn: st.Torn, Rescued: st.Rescued}
	for _, o := range st.Hanging {
		out.Hanging = append(out.Hanging, telemetry.HangingTransaction{Topic: o.TP.Topic, Partition: o.TP.Partition, ProducerID: o.Producer.ID, FirstOffset: o.FirstOffset})
	}
	return out
}
