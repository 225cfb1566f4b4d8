package network

import "time"

// If a node has read nothing from a connection for a while, because it was frozen or had to wait, the client may have
// timed out and sent its requests again elsewhere. Reading ahead would then carry out all that it has left in the socket.
// Kafka handles one request at a time: its first response is met by a reset, and writing the second fails. So a Handler
// can do the same with the first requests after a silence.
const (
	silenceTime          = time.Second
	requestsAfterSilence = 2
)

// silence belongs to the reader goroutine.
type silence struct {
	lastFrameAt time.Time
	doubted     int  // how many requests, from the current one on, count as following a silence
	alone       bool // no request is read until the current one is finished
}

func (s *silence) noteFrame(now time.Time) {
	s.doubted = max(s.doubted-1, 0)
	if !s.lastFrameAt.IsZero() && now.Sub(s.lastFrameAt) >= silenceTime {
		s.doubted = requestsAfterSilence
	}
	s.lastFrameAt, s.alone = now, false
}

// FollowsSilence reports whether r may have lain in the socket for so long that its client is gone. Call it while Handle
// runs.
func (r *Request) FollowsSilence() bool { return r.Conn.silence.doubted > 0 }

// AnswerAlone makes the server read no further request until the response to r is written. Call it while Handle runs.
func (r *Request) AnswerAlone() { r.Conn.silence.alone = true }
