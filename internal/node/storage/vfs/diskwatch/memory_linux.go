package diskwatch

import "golang.org/x/sys/unix"

// inMemory reports whether dir is on tmpfs, where a reserve would take memory.
func inMemory(dir string) bool {
	var st unix.Statfs_t
	return unix.Statfs(dir, &st) == nil && st.Type == unix.TMPFS_MAGIC
}
