//go:build !linux

package vfs

func firstUncached(_ uintptr, _, to int64) int64 { return to }

func prefetch(uintptr, int64, int64) {}
