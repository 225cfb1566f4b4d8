package log

// chore is work that a log leaves to the goroutine of its data directory.
type chore uint32

const (
	savingStart chore = 1 << iota
	summarizing
	lookingForGaps
	finishingCut
)

// soon has a chore done after delayMs, unless it is scheduled already. The caller may hold any lock of the log.
func (l *Log) soon(c chore, delayMs int64, do func() error) {
	if chore(l.chores.Or(uint32(c)))&c != 0 {
		return
	}
	l.home.later(delayMs, func() error {
		l.chores.And(^uint32(c))
		return do()
	})
}
