// Package listen opens the HTTP listener of a command that serves, with or without TLS. The
// console and the exporter share its flags.
package listen
