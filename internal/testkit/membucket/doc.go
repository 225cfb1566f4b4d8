// Package membucket is an object store in memory whose requests a test can delay or fail, also in virtual time.
// Store.mu is not held while a request is delayed.
package membucket
