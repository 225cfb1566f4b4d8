// Package authn checks credentials: passwords against JAAS entries and the SCRAM users of the metadata,
// delegation tokens, OAuth tokens against a key set, and Kerberos tickets against a keytab. It gives the state
// machines of package sasl their time, their randomness and their answers.
//
// Invariants:
//
//   - An error of any kind refuses the login. If the credential may be right, the error is sasl.ErrUnavailable.
//   - An unknown name costs the same work as a wrong password, and shows a salt that looks real and stays.
//   - Only a few passwords are hashed at a time, and a limited number wait for that.
//   - Files and addresses come from the settings with which the node started, never from a client.
//   - No error and no log line has a password or a token in it.
//
// Locks: each of Service.mu, cache.mu, keySet.mu and replays.mu guards a few fields, and is held neither during
// I/O nor while another is taken.
package authn
