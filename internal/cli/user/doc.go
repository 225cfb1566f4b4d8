// Package user implements "tidemark user": the users whose SCRAM passwords the cluster stores, and
// delegation tokens.
//
// Invariants: no flag takes a secret, because other users of a machine can read a command line. A
// secret is shown only if it was generated here and goes into no file. A client file is the
// owner's alone from its first byte, and appears only when it works.
package user
