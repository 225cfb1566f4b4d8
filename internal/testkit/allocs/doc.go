// Package allocs tells a test how much memory a function allocates, whatever else the process does.
//
// It imports only the standard library, so the tests of any package can use it.
package allocs
