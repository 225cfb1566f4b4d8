// Package lifecycle connects a broker to the controller: it registers the broker, sends
// heartbeats, runs a controlled shutdown and gets blocks of producer ids
// (BrokerLifecycleManager, NodeToControllerChannelManager and RPCProducerIdManager in
// Apache Kafka 4.3). It uses Kafka's own RPCs, so the controller may also be Apache
// Kafka's. Peers uses the same connections to reach other brokers.
//
// Invariants:
//   - A Channel has at most MaxInFlight requests at the controller and MaxQueued in
//     all.
//   - The controller unfences a broker only after the broker has registered, read its
//     registration in the metadata log, and finished recovery.
//   - Registration, catching up and unfencing follow each other by events. Nothing
//     polls; only heartbeats run on a timer.
//   - Each producer id of a block is given out once, even across a restart.
package lifecycle
