package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
)

// ledgerPartitions is the number that the programs write to. Each broker leads two.
const ledgerPartitions = 6

// delivery says how often a producer writes a record, in the words of the manual.
type delivery string

const (
	writtenOnce        delivery = "once"
	writtenAtLeastOnce delivery = "at least once"
)

// clientLedger compares what a library has acknowledged with what it has read. The records are ascending numbers.
// A consumer may read an offset again, because it goes back to its last commit when it joins its group anew.
type clientLedger struct {
	writes delivery

	mu        sync.Mutex
	acked     []int
	logs      [ledgerPartitions][]int // the number at each offset
	newest    [ledgerPartitions]int   // the highest number of each log
	found     map[int]bool            // the numbers of all logs
	rewritten int
	reread    int
	broken    error // the first record that broke a rule
}

func newClientLedger(writes delivery) *clientLedger {
	return &clientLedger{writes: writes, found: map[int]bool{}}
}

// enter takes a line that a program has printed, and reports whether it was meant for the ledger.
func (l *clientLedger) enter(line string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	var partition, offset, number int
	if _, err := fmt.Sscanf(line, "acked %d", &number); err == nil {
		l.acked = append(l.acked, number)
		return true
	}
	if _, err := fmt.Sscanf(line, "read %d %d %d", &partition, &offset, &number); err != nil {
		return false
	}
	if err := l.read(partition, offset, number); err != nil {
		l.broken = cmp.Or(l.broken, fmt.Errorf("partition %d, offset %d: %w", partition, offset, err))
	}
	l.newest[partition] = max(l.newest[partition], number)
	return true
}

func (l *clientLedger) read(partition, offset, number int) error {
	log := l.logs[partition]
	switch {
	case offset > len(log):
		return fmt.Errorf("the consumer has skipped offset %d", len(log))
	case offset < len(log) && log[offset] != number:
		return fmt.Errorf("%d has replaced %d", number, log[offset])
	case offset < len(log):
		l.reread++
		return nil
	case l.found[number] && l.writes == writtenOnce:
		return fmt.Errorf("%d was written twice", number)
	case l.found[number]:
		l.rewritten++
	case number < l.newest[partition]:
		return fmt.Errorf("%d was written after %d", number, l.newest[partition])
	}
	l.logs[partition] = append(log, number)
	l.found[number] = true
	return nil
}

// highestNumber returns the highest number that was acknowledged or read.
func (l *clientLedger) highestNumber() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Max(slices.Concat(l.acked, l.newest[:]))
}

// notPast returns the partitions in which the consumer has read no number above mark. While no such number is
// acknowledged, it returns all.
func (l *clientLedger) notPast(mark int) (partitions []int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	producing := slices.ContainsFunc(l.acked, func(number int) bool { return number > mark })
	for p, number := range l.newest {
		if !producing || number <= mark {
			partitions = append(partitions, p)
		}
	}
	return partitions
}

// check is for a mark that all partitions are past. A number up to it that has not arrived by then never will.
func (l *clientLedger) check(mark int) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.broken != nil {
		return l.broken
	}
	lost := slices.DeleteFunc(slices.Clone(l.acked), func(number int) bool { return number > mark || l.found[number] })
	if len(lost) > 0 {
		return fmt.Errorf("acknowledged and lost: %v", lost)
	}
	return nil
}

func (l *clientLedger) summary() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return fmt.Sprintf("%d acknowledged, %d read, %d written again, %d read again", len(l.acked), len(l.found), l.rewritten, l.reread)
}

func TestTheLedgerOfAClientFindsEachFault(t *testing.T) {
	for _, c := range []struct {
		writes      delivery
		lines, want string
	}{
		{writtenOnce, "read 0 0 1, acked 1, read 0 0 1, acked 10", "<nil>"},
		{writtenAtLeastOnce, "read 0 0 1, read 0 1 2, read 0 2 1", "<nil>"},
		{writtenOnce, "read 0 0 1, read 0 1 1", "1 was written twice"},
		{writtenAtLeastOnce, "acked 1, acked 2, read 0 0 2", "lost: [1]"},
		{writtenAtLeastOnce, "read 0 0 2, read 0 1 1", "1 was written after 2"},
		{writtenAtLeastOnce, "read 0 0 1, read 0 2 3", "skipped offset 1"},
		{writtenAtLeastOnce, "read 0 0 1, read 0 0 2", "2 has replaced 1"},
	} {
		l := newClientLedger(c.writes)
		for line := range strings.SplitSeq(c.lines, ", ") {
			l.enter(line)
		}
		if got := fmt.Sprint(l.check(9)); !strings.HasSuffix(got, c.want) {
			t.Errorf("%s, written %s: %s, want %s", c.lines, c.writes, got, c.want)
		}
	}
}
