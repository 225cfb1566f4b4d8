// Package acl implements "tidemark acl": who may do what, why a client was denied, and which ACLs the
// clients of a cluster need.
//
// Invariant: a change that takes a right from somebody is shown before it is made, and needs a yes.
package acl
