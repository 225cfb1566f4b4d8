// Package registrytest starts a schema registry with known schemas, on tidemarktest.
//
// It is not part of package testkit, because the tests of the node's own packages import that one, and tidemarktest
// imports those packages.
package registrytest
