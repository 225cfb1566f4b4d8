// Package listen opens the HTTP listener of a command that serves, with or without TLS. The
// console, the exporter and push share its flags and its limits.
package listen
