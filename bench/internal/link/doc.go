// Package link puts a distance between nodes on one machine: a TCP proxy on loopback that holds every byte back for a
// fixed time, in each direction.
//
// The kernel's netem would do that without a process, but it needs root, and small kernels lack it. Go's timers may be
// a millisecond late. So each direction of a connection has a thread that sleeps in the kernel, with a real-time
// priority if the kernel grants that. Without the priority, a system that keeps the cores busy gets a longer delay
// than one that does not. RoundTrips measures what a link really does.
//
// A link loses nothing, has no limit of its rate, and does not delay the handshake of TCP.
package link
