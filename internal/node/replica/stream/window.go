package stream

import "errors"

const (
	// MaxFrames is how many frames may be in flight while the brokers keep up.
	MaxFrames = 3
	// MaxWideFrames is the limit of a wide window. It covers a download that takes a second.
	MaxWideFrames = 64
	// slackUs keeps the jitter of a very short round trip from counting as a queue.
	slackUs = 200
	// smoothing is the weight of the past in the average round trip, as in TCP.
	smoothing = 8
)

// ErrUnsent means that a follower has acknowledged a frame that was never sent, or has gone back.
var ErrUnsent = errors.New("the follower acknowledges frames out of order")

// Window limits the frames in flight.
//
// Several frames let a record leave without waiting for the previous round trip. One frame batches best: all that is
// appended meanwhile shares one message, one wake-up and one fsync. So the window has one frame while round trips take
// twice their minimum, which shows a queue at the network or a CPU.
type Window struct {
	// MaxBytes limits the records in flight.
	MaxBytes int
	// IsWide is set while the follower reads packs. Its round trips then include a download, and show no queue.
	IsWide bool

	sent, acknowledged uint64
	frames             [MaxWideFrames]frame // by number
	bytes              int
	minUs, averageUs   int64 // round trips, without the time for which the follower has held its acknowledgement back
}

type frame struct {
	sentUs int64
	bytes  int
}

// Room returns how many bytes of records the next frame may have, or 0 if it must wait.
func (w *Window) Room() int {
	limit := uint64(MaxFrames)
	if w.IsWide {
		limit = MaxWideFrames
	} else if w.averageUs > 2*w.minUs+slackUs {
		limit = 1
	}
	if w.sent-w.acknowledged >= limit {
		return 0
	}
	return max(max(w.MaxBytes, 1)-w.bytes, 0)
}

// Sent notes a frame for which there was Room, and returns its number. The first is 1.
func (w *Window) Sent(nowUs int64, bytes int) uint64 {
	w.sent++
	w.frames[w.sent%MaxWideFrames] = frame{sentUs: nowUs, bytes: bytes}
	w.bytes += bytes
	return w.sent
}

// Acknowledged notes that the follower has applied so many frames, the last of them delayUs before it said so. If that
// is news, ageUs is how long ago that frame was sent, and the follower has provably run since. Otherwise it is -1: the
// message itself proves nothing, because it may have waited in a socket while this process was paused.
func (w *Window) Acknowledged(nowUs int64, frames uint64, delayUs int64) (ageUs int64, err error) {
	if frames < w.acknowledged || frames > w.sent {
		return -1, ErrUnsent
	}
	if frames == w.acknowledged {
		return -1, nil
	}
	for w.acknowledged < frames {
		w.acknowledged++
		w.bytes -= w.frames[w.acknowledged%MaxWideFrames].bytes
	}
	ageUs = nowUs - w.frames[frames%MaxWideFrames].sentUs
	if !w.IsWide {
		w.measure(max(ageUs-delayUs, 1))
	}
	return ageUs, nil
}

func (w *Window) measure(roundTripUs int64) {
	if w.minUs == 0 {
		w.minUs, w.averageUs = roundTripUs, roundTripUs
	}
	w.minUs = min(w.minUs, roundTripUs)
	// One long pause must not keep the window narrow for dozens of frames.
	w.averageUs += (min(roundTripUs, 4*(w.minUs+slackUs)) - w.averageUs) / smoothing
}
