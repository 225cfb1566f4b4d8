package network

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func untilItEnds(ctx context.Context) { <-ctx.Done() }

func TestHeldRequestsLeaveMemoryForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		held := make(chan time.Duration, 3)
		s, _ := pipeServer(t, Options{RequestMemoryBytes: 1 << 20}, handlerFunc(func(_ context.Context, r *Request) {
			start := time.Now()
			r.Hold(time.Minute, untilItEnds)
			if r.HandleTime() != 0 {
				t.Error("the wait counts as work")
			}
			held <- time.Since(start)
			r.NoResponse()
		}))
		defer s.Close()
		for range 3 {
			request := frame(1, make([]byte, 100<<10))
			request[5] = 0 // Produce, which is not decoded into more memory
			if _, err := s.connect().Write(request); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		if got := [3]time.Duration{<-held, <-held, <-held}; got != [3]time.Duration{0, time.Minute, time.Minute} {
			t.Errorf("the requests were held for %v", got)
		}
	})
}

func TestStopDoesNotWaitForAHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := pipeServer(t, Options{}, handlerFunc(func(_ context.Context, r *Request) {
			r.Hold(time.Hour, untilItEnds)
			r.NoResponse()
		}))
		if _, err := s.connect().Write(frame(1, nil)); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		start := time.Now()
		if err := s.Drain(t.Context()); err != nil || time.Since(start) > time.Second {
			t.Errorf("the stop took %v: %v", time.Since(start), err)
		}
	})
}

// TestClientThatGaveUpIsNoticed: the server has not read all that the client sent, so it has not come to the close.
func TestClientThatGaveUpIsNoticed(t *testing.T) {
	turn, gaveUp := make(chan struct{}), make(chan bool, 10)
	s, _ := startServer(t, Options{}, handlerFunc(func(ctx context.Context, r *Request) {
		select {
		case <-turn:
		case <-ctx.Done():
		}
		r.wasHeld(probeAfter)
		gaveUp <- r.ClientGaveUp()
		r.RespondPayload(answer(r, []byte("whole")))
	}))
	patient := dial(t, s)
	patient.send(7, nil)
	patient.Conn.(*net.TCPConn).CloseWrite() // it still reads
	turn <- struct{}{}
	if corr, body := patient.receive(); <-gaveUp || corr != 7 || string(body) != "whole" {
		t.Errorf("a client that waits gets the response %d, %q, or was taken for gone", corr, body)
	}

	gone := dial(t, s)
	gone.send(1, nil)
	gone.send(2, make([]byte, 50<<10))
	gone.Close()
	turn <- struct{}{}
	if !<-gaveUp {
		t.Error("the close is not noticed")
	}
}

func TestFixedReceiveBufferHasTheConfiguredSize(t *testing.T) {
	const configured = 8 << 10
	sizes := make(chan [2]int, 1)
	s, _ := startServer(t, Options{ReceiveBufferBytes: configured}, handlerFunc(func(_ context.Context, r *Request) {
		tcp := r.Conn.sock.(*net.TCPConn)
		before := receiveBuffer(tcp)
		r.Conn.FixReceiveBuffer()
		sizes <- [2]int{before, receiveBuffer(tcp)}
		r.NoResponse()
	}))
	dial(t, s).send(1, nil)
	if got := <-sizes; got[1] >= got[0] || got[1] < configured {
		t.Errorf("the buffer has gone from %d to %d bytes", got[0], got[1])
	}
}
