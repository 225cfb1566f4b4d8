// Package handlers answers the requests of clients and brokers.
//
// It connects the protocol to the layers below. routes.go has one row for each API of
// Apache Kafka 4.4. Every request goes through the same steps (dispatcher.go): check the version,
// decode the body, check the client's permission, call the handler, apply the client's
// quotas, send the response. Records are admitted by the quota before they are written or sent (admission.go).
//
// A handler resolves topic ids, calls one layer, and turns the result or error into Kafka's
// response for that version. Broker has the handlers of broker listeners, and Controller
// those of the controller listener.
//
// Each route states the permission that it needs (permissions.go), and Authorizer makes every decision.
// It also states what is audited, and which names are hidden (audit_rules.go).
// A broker forwards a request in an Envelope, so the controller decides for the same client.
//
// Invariants:
//   - Permission is checked before existence, and no response has a forbidden name that the client
//     has not sent.
//   - Every request is answered exactly once, or its connection is closed.
//   - Handlers keep no state between requests, except for the fetch sessions, the topics
//     that are being created on demand, the quotas, and the batches that were just refused.
//
// Why it is so:
//   - A handler asks for a permission by itself only where a response leaves things out, and where a topic is named
//     by id, because looking up and asking must use one image. So test/permissions proves each route from outside.
//   - A forwarded request is checked twice. In Apache Kafka, a controller without an authorizer leaves the cluster
//     open through every broker.
//   - A node that has not loaded the ACLs closes the connection of a client that is no super user, because the
//     client would take a denial for final.
//   - Observe mode covers nothing that would outlast it: no Alter, AlterConfigs or ClusterAction on the cluster,
//     and no tokens. Only a super user may cause records that touch authorizer.mode. The controller looks at the
//     records, because AlterConfigs also removes the settings that it does not name.
//   - While a transition to logins is open, a sender without a login gets ClusterAction on the listeners for nodes,
//     until every node has registered as one that logs in. It never speaks for another client.
//   - Requests between brokers count against no quota. They are known by the inter-broker listener, ClusterAction,
//     and the client id broker-N-txn or broker-N-fetcher.
package handlers
