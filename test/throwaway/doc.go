// Package throwaway proves the two ways to a throw-away cluster as their users take them.
//
//   - "tidemark with" passes signals, streams and the exit code through, and leaves nothing behind.
//   - Its control URL crashes, stops and restarts brokers, and only for those who know it.
//   - The tests in examples/testing pass under it, in Python, Java and JavaScript.
//   - A module outside the checkout gets package tidemarktest from a git URL, and its tests pass with three clients.
//     It gets the last commit, and not what has changed since.
package throwaway
