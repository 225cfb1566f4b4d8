// Package foldfs makes a file system case-insensitive and case-preserving, like the default disk of macOS. It is for tests.
package foldfs
