// Package hooks connects the simulator with the code that only its own binary has. Package overlay adds a file here
// that sets its variables. So the rest of the simulator is ordinary Go, which the compiler, vet and the linter
// check in every build.
package hooks
