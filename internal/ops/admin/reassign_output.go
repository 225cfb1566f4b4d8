package admin

import (
	"bytes"
	"slices"
)

// The lines that kafka-reassign-partitions prints around its JSON. --generate prints the present assignment and
// then a proposal. --execute prints the present one, and then that it is the way back.
const (
	presentHeading  = "Current partition replica assignment"
	proposedHeading = "Proposed partition reassignment configuration"
	rollbackFooter  = "Save this to use as"
)

// cutToolOutput returns the JSON in the saved output of that tool, and its heading. Other lines become empty, so
// that errors name the right one. A text without a heading is returned as it is.
func cutToolOutput(text []byte) (jsonText []byte, heading string) {
	lines := bytes.Split(text, []byte("\n"))
	find := func(from int, starts ...string) int {
		for i := from; i < len(lines); i++ {
			line := bytes.TrimSpace(lines[i])
			if slices.ContainsFunc(starts, func(start string) bool { return bytes.HasPrefix(line, []byte(start)) }) {
				return i
			}
		}
		return len(lines)
	}
	for _, heading := range []string{proposedHeading, presentHeading} {
		at := find(0, heading)
		if at == len(lines) {
			continue
		}
		end := find(at+1, rollbackFooter)
		clear(lines[:at+1])
		return bytes.Join(lines[:end], []byte("\n")), heading
	}
	return text, ""
}
