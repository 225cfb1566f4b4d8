package network

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// TestThrottledClientIsReadAgainAfterItsPause (KIP-219): the answer leaves at once, and the
// next request waits, even if the client ignores the pause.
func TestThrottledClientIsReadAgainAfterItsPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		var begun []time.Duration
		s, _ := pipeServer(t, Options{MaxIdle: time.Minute}, handlerFunc(func(_ context.Context, r *Request) {
			begun = append(begun, time.Since(start))
			if len(begun) < 3 {
				r.Throttle([]time.Duration{5 * time.Second, time.Hour}[len(begun)-1])
			}
			r.RespondPayload(answer(r, nil))
		}))
		defer s.Close()
		c := s.connect()
		for i := range int32(3) {
			sent := time.Now()
			if _, err := c.Write(frame(i, nil)); err != nil {
				t.Fatal(err)
			}
			corr, _, err := readResponse(c)
			if err != nil || corr != i {
				t.Fatalf("answer %d, %v", corr, err)
			}
			if i == 0 && time.Since(sent) != 0 {
				t.Error("the answer to the throttled request waited itself")
			}
		}
		// The second pause ends when an idle connection would.
		if want := []time.Duration{0, 5 * time.Second, 65 * time.Second}; len(begun) != 3 || begun[1] != want[1] || begun[2] != want[2] {
			t.Errorf("the requests began after %v, want %v", begun, want)
		}
	})
}

// TestStopDoesNotWaitForAPause: a server stops at once although a client is paused.
func TestStopDoesNotWaitForAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := pipeServer(t, Options{}, handlerFunc(func(_ context.Context, r *Request) {
			r.Throttle(5 * time.Minute)
			r.RespondPayload(answer(r, nil))
		}))
		c := s.connect()
		greet(t, c)
		go func(c net.Conn) { _, _ = c.Write(frame(2, nil)) }(c)
		synctest.Wait()
		start := time.Now()
		if err := s.Drain(t.Context()); err != nil {
			t.Error(err)
		}
		if took := time.Since(start); took > time.Second {
			t.Errorf("the stop took %v", took)
		}
	})
}
