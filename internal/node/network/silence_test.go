package network

import (
	"context"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestTwoRequestsAfterASilenceAreAnsweredAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const fsync = 10 * time.Millisecond
		start := time.Now()
		begun := make(chan time.Duration, 4)
		s, _ := pipeServer(t, Options{}, handlerFunc(func(_ context.Context, r *Request) {
			begun <- time.Since(start)
			if r.FollowsSilence() {
				r.AnswerAlone()
			}
			time.AfterFunc(fsync, func() { r.RespondPayload(answer(r, nil)) })
		}))
		defer s.Close()
		c := s.connect()
		go io.Copy(io.Discard, c)
		for _, want := range [][]time.Duration{
			{0, 0, 0, 0},
			{time.Minute, time.Minute + fsync, time.Minute + 2*fsync, time.Minute + 2*fsync},
		} {
			c.Write(slices.Repeat(frame(1, nil), len(want)))
			if got := []time.Duration{<-begun, <-begun, <-begun, <-begun}; !slices.Equal(got, want) {
				t.Errorf("the requests began after %v, want %v", got, want)
			}
			time.Sleep(time.Minute)
		}
	})
}
