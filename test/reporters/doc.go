// Package reporters tests the libraries in reporters/ as their users take them.
//
// It builds each from a copy of the checkout with its usual tool, and runs its linter, type checker and unit tests. The
// applications in testdata then consume the topic "orders", in which the record with the key c3 makes trouble. Each
// group of an application shows one kind of trouble, and "tidemark why" must tell it.
package reporters
