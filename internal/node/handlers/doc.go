// Package handlers answers the requests of clients and brokers.
//
// It connects the protocol to the layers below. routes.go has one row for each API of
// Apache Kafka 4.4. Every request goes through the same steps (door.go): check the version,
// decode the body, check the client's permission, call the handler, apply the client's
// quotas, send the response.
//
// A handler resolves topic ids, calls one layer, and turns the result or error into Kafka's
// response for that version. Broker has the handlers of broker listeners, and Controller
// those of the controller listener.
//
// Each route states the permission that it needs (permissions.go), and Authorizer makes every decision.
// It also states what is audited, and which names are hidden (watch_rules.go).
// A broker forwards a request in an Envelope, so the controller decides for the same client.
//
// Invariants:
//   - Permission is checked before existence, and no response has a forbidden name that the client
//     has not sent.
//   - Every request is answered exactly once, or its connection is closed.
//   - Handlers keep no state between requests, except for the fetch sessions and the topics
//     that are being created on demand.
package handlers
