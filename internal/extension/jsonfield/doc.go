// Package jsonfield reads and writes the tagged fields whose value is JSON (docs/formats/wire.md). Reading is bounded, and
// ignores the keys that a later release has added.
package jsonfield
