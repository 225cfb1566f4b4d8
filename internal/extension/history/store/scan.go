package store

import (
	"bufio"
	"bytes"
	"io"
	"math"
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/history"
)

// Why a history has a gap.
const (
	whyPushedOut  = "newer entries have taken the room"
	whyUnreadable = "a file is damaged or gone"
	whyUnwritten  = "entries could not be stored"
	whyTooMany    = "there is too much for one answer; ask for a shorter time"
)

// maxGaps limits the gaps of one scan. The last one grows instead.
const maxGaps = 16

// Scan calls visit for each entry of a shelf, in the order of Append, until it returns false. payload is valid only
// during the call. A gap begins at 0 if no entry is before it, and ends at math.MaxInt64 if none follows.
func (s *Store) Scan(of Shelf, visit func(atMs int64, payload []byte) bool) []history.Gap {
	sc := scan{shelf: of.Name, visit: visit}
	if s.load() != nil {
		sc.missing = whyUnreadable
	}
	s.mu.Lock()
	sh := s.shelfOf(of)
	files := slices.Clone(s.known[of.Name])
	unwritten := slices.Concat(sh.writing, sh.waiting)
	s.mu.Unlock()
	for i, f := range files {
		switch {
		case i == 0 && f.number > 0:
			sc.missing = whyPushedOut
		case i > 0 && f.number != files[i-1].number+1:
			sc.missing = whyUnreadable
		}
		sc.read(s.files, f)
	}
	for _, e := range unwritten {
		sc.take(e)
	}
	if !sc.done {
		sc.endGap(math.MaxInt64)
	}
	return sc.gaps
}

type scan struct {
	shelf   string
	visit   func(atMs int64, payload []byte) bool
	done    bool
	lastMs  int64
	missing string // why something may be missing after lastMs
	gaps    []history.Gap
}

func (sc *scan) read(files Files, f file) {
	if sc.done || f.sizeBytes == 0 {
		return
	}
	r, err := files.Open(fileName(sc.shelf, f.number))
	if err != nil {
		sc.missing = whyUnreadable
		return
	}
	defer r.Close()
	rest := &io.LimitedReader{R: r, N: f.sizeBytes}
	lines := bufio.NewScanner(rest)
	lines.Buffer(make([]byte, min(f.sizeBytes+1, writeBytes)), 2*maxLineBytes)
	lines.Split(splitLines)
	for !sc.done && lines.Scan() {
		// A power cut may leave zeros in place of the next write.
		line, _, hasZeros := bytes.Cut(lines.Bytes(), []byte{0})
		e, ok := parseEntry(line)
		if ok {
			sc.take(e)
		}
		if hasZeros || !ok && len(line) > 0 {
			sc.missing = whyUnreadable
		}
	}
	if rest.N > 0 {
		sc.missing = whyUnreadable
	}
}

// splitLines cuts a line that is too long, so that those after it are read.
func splitLines(data []byte, atEOF bool) (advance int, line []byte, err error) {
	return bufio.ScanLines(data, atEOF || len(data) > maxLineBytes)
}

func (sc *scan) take(e entry) {
	if sc.done {
		return
	}
	if len(e.payload) == 0 {
		sc.missing = whyUnwritten
	}
	sc.endGap(e.atMs)
	sc.lastMs = e.atMs
	sc.done = len(e.payload) > 0 && !sc.visit(e.atMs, e.payload)
}

func (sc *scan) endGap(atMs int64) {
	switch {
	case sc.missing == "":
	case len(sc.gaps) == maxGaps:
		sc.gaps[maxGaps-1].ToMs = max(sc.gaps[maxGaps-1].ToMs, atMs)
	default:
		sc.gaps = append(sc.gaps, history.Gap{FromMs: min(sc.lastMs, atMs), ToMs: max(sc.lastMs, atMs), Of: sc.shelf, Why: sc.missing})
	}
	sc.missing = ""
}
