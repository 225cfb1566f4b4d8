package vfs

// Unshared reports whether f is the last way to its file: it has no name left, and no process has it open
// but through f. Then nobody can see it change. A backup may have a hard link, or be reading it.
// The result is false where the system cannot tell.
func Unshared(f File) bool {
	fd, ok := f.Fd()
	defer EndCall(f, BeginCall(f, "a stat"))
	return ok && unshared(fd)
}
