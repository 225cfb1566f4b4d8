//go:build !linux

package consume

// hasUnread is false, since only Linux is known to tell the writer what a pipe holds.
func hasUnread(int) bool { return false }
