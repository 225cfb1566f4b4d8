package tidemarktest

import (
	"strings"
	"sync"
)

const maxLogLines = 50

// lastLines keeps the last lines of a log. Each write is one line.
type lastLines struct {
	mu    sync.Mutex
	lines []string
}

func (l *lastLines) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, string(line))
	l.lines = l.lines[max(0, len(l.lines)-maxLogLines):]
	return len(line), nil
}

func (l *lastLines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Join(l.lines, "")
}
