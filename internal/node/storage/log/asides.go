package log

import "strings"

// Strays returns the stray directories that lie beside the log, and have the name of its partition.
func (l *Log) Strays() (paths []string) {
	m := l.home.m
	m.mu.RLock()
	defer m.mu.RUnlock()
	if len(m.strays) == 0 {
		return nil
	}
	prefix := l.home.dir.Join(l.tp.String()) + "."
	for _, path := range m.strays {
		if id, ok := strings.CutPrefix(path, prefix); ok && !strings.Contains(id, ".") {
			paths = append(paths, path)
		}
	}
	return paths
}
