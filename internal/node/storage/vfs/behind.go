package vfs

// WriteBehind is like File.WriteOut, for the bytes from one position up to another. It leaves the
// other pages unlocked, so appends to the file need not wait for the disk.
func WriteBehind(f File, from, to int64) {
	if fd, ok := f.Fd(); ok && from < to {
		defer EndCall(f, BeginCall(f, "a writeback"))
		writeOut(fd, from, to-from)
	}
}
