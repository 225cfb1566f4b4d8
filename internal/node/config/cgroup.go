package config

import (
	"cmp"
	"errors"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
)

// noMemoryLimit is more than any real limit. Version 1 of control groups writes "none" as a number near 2^63.
const noMemoryLimit = 1 << 56

// controlGroup is that of a running node.
type controlGroup struct {
	readFile func(path string) ([]byte, error)
}

// limit returns noMemoryLimit if there is none any more. ok is false if a file could not be read, as when descriptors
// are short, because that file may have the limit.
func (g *controlGroup) limit() (limitBytes int64, ok bool) {
	ok = true
	l := newLoader(ServerSources{ReadFile: func(path string) ([]byte, error) {
		text, err := g.readFile(path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			ok = false
		}
		return text, err
	}})
	limitBytes = cmp.Or(l.controlGroupLimit(), noMemoryLimit)
	return limitBytes, ok
}

// controlGroupLimit returns the smallest limit of memory that applies to this process, or 0 if none does. It may be
// that of a group further up, such as a slice of systemd or a pod.
func (l *loader) controlGroupLimit() int64 {
	smallest := int64(noMemoryLimit)
	note := func(text string) {
		if n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64); err == nil && n > 0 {
			smallest = min(smallest, n)
		}
	}
	for _, dir := range l.controlGroupDirs() {
		// Above memory.high, which is systemd's MemoryHigh, the kernel all but stops a process.
		for _, name := range []string{"memory.max", "memory.high", "memory.limit_in_bytes"} {
			text, _ := l.read(path.Join(dir, name)) // each version has only its own files
			note(string(text))
		}
		// Version 1 also tells the limit of the groups that a container cannot see.
		stat, _ := l.read(path.Join(dir, "memory.stat"))
		for line := range strings.Lines(string(stat)) {
			if value, ok := strings.CutPrefix(line, "hierarchical_memory_limit "); ok {
				note(value)
			}
		}
	}
	if smallest == noMemoryLimit {
		return 0
	}
	return smallest
}

// controlGroupDirs returns the directories of the groups that account for this process's memory, as far up as they are
// mounted. A machine may have both versions at once.
func (l *loader) controlGroupDirs() (dirs []string) {
	groups, _ := l.read("/proc/self/cgroup") // without it, there is no limit
	mounts := l.mounts()
	for line := range strings.Lines(string(groups)) {
		f := strings.SplitN(strings.TrimSuffix(line, "\n"), ":", 3) // id, controllers, path
		// The path of a group outside the process's namespace begins with "/..", and no mount shows that group.
		if len(f) < 3 || !path.IsAbs(f[2]) || path.Clean(f[2]) != f[2] {
			continue
		}
		for _, m := range mounts {
			version1 := m.fsType == "cgroup" && namesMemory(m.fsOptions) && namesMemory(f[1])
			version2 := m.fsType == "cgroup2" && f[1] == ""
			if (version1 || version2) && !strings.HasPrefix(m.root, "/..") {
				dirs = append(dirs, m.dirsUpFrom(f[2])...)
			}
		}
	}
	return dirs
}

func namesMemory(controllers string) bool {
	return slices.Contains(strings.Split(controllers, ","), "memory")
}

// dirsUpFrom returns where the mount shows a directory of its file system, and each of its parents.
func (m mount) dirsUpFrom(dir string) (dirs []string) {
	for ; within(dir, m.root); dir = path.Dir(dir) {
		dirs = append(dirs, path.Join(m.point, strings.TrimPrefix(dir, m.root)))
		if dir == "/" {
			break
		}
	}
	return dirs
}
