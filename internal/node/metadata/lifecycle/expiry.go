package lifecycle

import "strconv"

// Expiry returns the value of a setting such as majority.OffsetsRetention, and whether the broker may forget something by
// it. That is one step, so that a change at run time cannot give one value the verdict on another.
func (a *Agreement) Expiry(nowMs int64, setting string) (value int64, ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := a.reading(nowMs)
	value, err := strconv.ParseInt(a.standing.Report(now).Defaults[setting], 10, 64)
	return value, err == nil && a.standing.MayExpire(now, setting)
}
