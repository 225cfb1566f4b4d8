// Package history is the command that says what has happened, and acknowledges losses. Package story finds the words.
package history
