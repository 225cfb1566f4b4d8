// Package socket reads and writes TCP connections without telling Go's scheduler of each system call.
//
// Package net treats every read and write as a call that may block. In a process that was idle, the first such call
// wakes the runtime's monitor thread, which then looks at all processors every 20 µs until they are idle again. A broker
// that is not fully loaded falls idle between its requests, so it would pay that for each of them.
//
// The sockets of package net never block a thread, so the monitor has nothing to do for them. Waiting, deadlines and
// Close stay with the runtime's network poller, and errors are those of package net.
//
// The monitor also interrupts goroutines that compute for long. After an idle time it now begins to do so at the first
// timer or the first call to a disk, and a node has several timers each second.
package socket
