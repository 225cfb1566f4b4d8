// Package volume is a model of a cloud volume, for the benchmark and for tests: XFS or a journaled ext4 on a loop
// device, whose file lies in the memory of another process and is served through FUSE. Reads and writes share one
// queue, with a limit of operations and of bytes a second, and a delay for each. Unlike the limits of a cgroup, these
// also hold for the kernel's writeback and for the file system's journal. A flush costs nothing, as on a volume that
// acknowledges only what is durable.
//
// The other process is the running program once more, which this package takes over before main. It removes the mount
// and the device if the program ends without Close. Everything needs root.
package volume
