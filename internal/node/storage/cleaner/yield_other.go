//go:build !linux

package cleaner

import "runtime"

func yield() { runtime.Gosched() }
