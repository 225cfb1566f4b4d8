//go:build !linux

package with

import "syscall"

// endWithParent returns nil, because only Linux can end the command when this process is killed.
func endWithParent() *syscall.SysProcAttr { return nil }
