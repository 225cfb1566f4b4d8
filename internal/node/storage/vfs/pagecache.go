package vfs

// FirstUncached returns the first position in from..to whose page is not in the page cache. It returns to if there is
// none, or if the system does not tell.
func FirstUncached(f File, from, to int64) int64 {
	fd, ok := f.Fd()
	if !ok || from >= to {
		return to
	}
	return firstUncached(fd, from, to)
}

// Prefetch brings the bytes from..to into the page cache, and waits for them. Unlike a read, it makes the kernel read no
// further, now or later. It leaves an error to the read that follows.
func Prefetch(f File, from, to int64) {
	fd, ok := f.Fd()
	if !ok || from >= to {
		return
	}
	defer EndCall(f, BeginCall(f, "a read"))
	prefetch(fd, from, to)
}
