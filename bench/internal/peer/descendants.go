package peer

import (
	"os"
	"path/filepath"
	"strconv"
	"syscall"
)

// KillDescendants kills the children of this process, and theirs.
func KillDescendants() {
	children := map[int][]int{}
	all, _ := filepath.Glob("/proc/[0-9]*") // the pattern is valid
	for _, dir := range all {
		pid, _ := strconv.Atoi(filepath.Base(dir))
		if fields, err := stat(pid); err == nil { // or it has ended
			parent, _ := strconv.Atoi(fields[1])
			children[parent] = append(children[parent], pid)
		}
	}
	for todo := children[os.Getpid()]; len(todo) > 0; todo = append(todo[1:], children[todo[0]]...) {
		_ = syscall.Kill(todo[0], syscall.SIGKILL)
	}
}
