// Package sasl is the server's side of a login: a state machine for each mechanism (Exchange), and one for
// the connection (Session), which decides what a client may send and when.
//
// It is a pure core. The time and the nonces are arguments, and the caller provides the functions that look
// up and check credentials. Package authn has those, and package network moves the bytes.
//
// Invariants:
//
//   - Every exchange ends after at most three messages. After an error, the session admits nothing.
//   - A client learns the same from an unknown name as from a wrong password.
//   - No error has a password, a proof or a token in it.
//   - A client acts only in the name that it proved: another authorization id is refused, and a
//     re-authentication keeps mechanism and principal.
//
// The server's side of SCRAM is our own, because xdg-go/scram has no made-up salt for unknown users, and refuses
// the nonce of older versions of librdkafka.
package sasl
