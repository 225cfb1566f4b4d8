// Package clientmetrics is a broker's side of client telemetry (KIP-714): which client is to push which
// metrics, whether a push is accepted, and what is kept of it. The rules are those of
// ClientMetricsManager.java. Kafka hands the metrics to a plug-in; here the Store keeps the last push of
// each client, and sums them up by client id.
//
// Invariants:
//   - All that is kept has a limit, whatever clients send: MaxClients, MaxSeries and maxValues.
//   - A connection stands for one client. So inventing clients displaces nobody else, unless it takes
//     MaxClients connections.
//   - A series exists as long as a client that is kept has a value in it. Meanwhile its total never falls.
//   - Only metrics that a subscription asks for are kept.
//   - The id of a client's subscription is the same on every broker, so a client may push to any.
//
// Nothing here has a lock or a clock.
package clientmetrics
