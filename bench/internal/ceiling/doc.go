// Package ceiling measures what this machine allows. It is a server that does only the
// part of a broker's work that no broker can leave out. For a Produce request it reads
// the frame, checks the CRC, does one positioned write and responds; with Sync it first
// waits for an fdatasync, which all requests under way share. The raw port responds with
// sendfile(2) and does nothing else. There is no log, no recovery and no metadata.
package ceiling
