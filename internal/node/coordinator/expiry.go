package coordinator

// Expiry returns after how long the broker forgets what is idle, by its settings at this moment. ok is false if it may
// forget nothing by those settings, or by the reading nowMs of its wall clock.
type Expiry func(nowMs int64) (afterMs int64, ok bool)
