// Package releases checks that users of earlier releases can take today's code: it opens what
// they stored, offers every name that they used, and runs beside the last release in one cluster.
//
// testdata has what each release stored and offered. To add a release, give it a row in
// releases_test.go and run
//
//	go test ./test/releases -run TestUpdate -update VERSION
//
// Releases are built from the git history, once, into the user's cache directory. The gate builds only the last one.
// The tests that run an older binary belong to the soak.
package releases
