package cleaner

import "golang.org/x/sys/unix"

// allocate returns zeroed memory outside the Go heap, and a function that gives it back.
// A map of 128 MiB on the heap would double the memory that the process may use before
// the garbage collector runs, and stay there after the cleaning.
func allocate(sizeBytes int64) (mem []byte, free func(), err error) {
	mem, err = unix.Mmap(-1, 0, int(sizeBytes), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		return nil, nil, err
	}
	return mem, func() { _ = unix.Munmap(mem) }, nil
}
