package main

import (
	"bufio"
	"io"
	"regexp"
	"slices"
	"strings"
)

// Limits on what a receipt keeps of a command's output. The log has all of it.
const (
	maxLineBytes    = 400
	maxFailureLines = 20
	maxNotes        = 200
)

var (
	// failureLine matches what go test, the simulator, the scripts and Apache Kafka's tests print about a failure.
	failureLine = regexp.MustCompile(`^(--- FAIL: |FAIL\s+\S|FAILED: |panic: |violated after |go run \S+/sim replay |never reached: |unexpected [A-Z]+: )`)
	checkedLine = regexp.MustCompile(`^(?:\S+\.go:\d+: )?checked: (.*)`)
	// emptyRunLine is a success of go test that proves nothing, usually because a test was renamed.
	emptyRunLine = regexp.MustCompile(`^ok\s.*\[no tests to run\]$`)
)

const retriedPrefix = "passed only when repeated: "

// digest is what matters in the output of a command.
type digest struct {
	failures, retried, checked []string
	// emptyRun is the line of a package in which no test matched.
	emptyRun string
}

func digestOf(output io.Reader) (d digest, err error) {
	lines := bufio.NewReaderSize(output, maxLineBytes)
	for isContinuation := false; ; {
		piece, isCut, err := lines.ReadLine()
		if err == io.EOF {
			return d, nil
		}
		if err != nil {
			return d, err
		}
		if !isContinuation {
			d.add(strings.TrimSpace(strings.ToValidUTF8(string(piece), "")))
		}
		isContinuation = isCut
	}
}

func (d *digest) add(line string) {
	if match := checkedLine.FindStringSubmatch(line); match != nil {
		d.checked = appendLimited(d.checked, match[1], maxNotes)
	}
	if test, found := strings.CutPrefix(line, retriedPrefix); found {
		d.retried = appendLimited(d.retried, test, maxNotes)
	}
	if failureLine.MatchString(line) {
		d.failures = appendLimited(d.failures, strings.Join(strings.Fields(line), " "), maxFailureLines)
	}
	if emptyRunLine.MatchString(line) {
		d.emptyRun = line
	}
}

const moreInTheLog = "(the log has more)"

func appendLimited(lines []string, line string, limit int) []string {
	switch {
	case len(lines) > limit, slices.Contains(lines, line):
		return lines
	case len(lines) == limit:
		return append(lines, moreInTheLog)
	}
	return append(lines, line)
}
