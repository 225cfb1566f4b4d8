package network

import (
	"bytes"
	"context"
	"net"
	"testing"
	"testing/synctest"
)

// The records of a response are copied from their file in pieces, and a client that does not read keeps its piece.
func TestClientsThatDoNotReadHoldFewCopies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const clients, limit = 50, 1 << 20
		seg := &segment{mem: bytes.Repeat([]byte("records"), 100_000)}
		s, _ := pipeServer(t, Options{ResponseMemoryBytes: limit}, handlerFunc(func(_ context.Context, r *Request) {
			p := answer(r, nil)
			p.AppendRange(seg.rng(0, len(seg.mem)))
			r.RespondPayload(p)
		}))
		defer s.Close()
		var conns []net.Conn
		for range clients {
			c := s.connect()
			c.Write(frame(1, nil))
			synctest.Wait()
			conns = append(conns, c)
		}
		if held := s.copyBytes.Load(); held == 0 || held > limit+flushBytes+clients*scarceCopyBytes {
			t.Errorf("%d clients hold %d bytes", clients, held)
		}
		for i, c := range conns {
			if _, got, err := readResponse(c); err != nil || !bytes.Equal(got, seg.mem) {
				t.Fatalf("client %d has read %d bytes: %v", i, len(got), err)
			}
		}
		synctest.Wait()
		if held := s.copyBytes.Load(); held != 0 {
			t.Errorf("%d bytes are left", held)
		}
	})
}

// The time in which a request has waited for memory says nothing about its client's speed.
func TestAWaitForMemoryIsNotTheClientsSlowness(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := pipeServer(t, Options{RequestMemoryBytes: 1 << 20}, echo)
		defer s.Close()
		client, request := s.connect(), frame(1, make([]byte, 500_000))
		client.Write(request[:4000])
		synctest.Wait()
		before := s.arriving()
		var other grant
		s.memory.all.take(&other, 800_000, nil)
		s.memory.all.take(&other, 800_000, nil) // it has the overdraft now
		go client.Write(request[4000:5000])
		synctest.Wait()
		s.memory.all.release(&other, other.held)
		synctest.Wait()
		now := s.arriving()
		if len(now) != 1 {
			t.Fatalf("%d requests are arriving", len(now))
		}
		for c, a := range now {
			if rest, judged := a.rest(before[c], slowLook); judged {
				t.Errorf("the request is said to need %v more", rest)
			}
		}
	})
}

func TestARequestThatDecodesIntoTooMuchIsRefused(t *testing.T) {
	c := &Conn{srv: &Server{opts: Options{MaxDecodedBytes: 1000}, memory: newMemory(100)}, pending: &memoryGrant{}}
	if err := c.takeDecoded(1001); c.reasonOf(err) != ReasonBadRequest {
		t.Errorf("above the limit: %v", err)
	}
	if err := c.takeDecoded(1000); err != nil {
		t.Errorf("at the limit, and alone: %v", err)
	}
}
