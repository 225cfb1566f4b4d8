//go:build !linux

package unmap

// Binary does nothing on this system.
func Binary() {}
