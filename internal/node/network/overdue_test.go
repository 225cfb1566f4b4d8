package network

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tidemark-io/tidemark/internal/security/principal"
)

// almostIdle is a pause that Apache Kafka allows anywhere.
const almostIdle = DefaultMaxIdle - time.Second

// hesitantConn pauses before each write, and in the middle of it.
type hesitantConn struct{ net.Conn }

func (h hesitantConn) Write(b []byte) (int, error) {
	for part := range slices.Chunk(b, len(b)/2+1) {
		time.Sleep(almostIdle / 2)
		if _, err := h.Conn.Write(part); err != nil {
			return 0, err
		}
	}
	return len(b), nil
}

func TestAnIdleServerWaitsForSlowClients(t *testing.T) {
	serverTLS, clientTLS := selfSigned(t)
	realNow := time.Now() // the certificate is not valid at the fake time
	clientTLS.Time = func() time.Time { return realNow }
	for name, served := range map[string]func(s *Server) bool{
		"a late first request": func(s *Server) bool {
			c := s.connect()
			time.Sleep(almostIdle)
			return ask(c, frame(1, []byte("late"))) == "late"
		},
		"pauses within a request": func(s *Server) bool {
			return ask(hesitantConn{s.connect()}, frame(1, []byte("in two long parts"))) == "in two long parts"
		},
		"a link of 8 kbit/s": func(s *Server) bool {
			c := s.connect()
			for part := range slices.Chunk(frame(1, make([]byte, 1<<20)), 1000) {
				time.Sleep(time.Second)
				c.Write(part)
			}
			_, body, _ := readResponse(c)
			return len(body) == 1<<20
		},
		"a slow TLS handshake": func(s *Server) bool {
			return ask(tls.Client(hesitantConn{s.connectTLS(serverTLS)}, clientTLS), frame(1, []byte("secret"))) == "secret"
		},
		"a response that is read late": func(s *Server) bool {
			c := s.connect()
			c.Write(frame(1, []byte("late")))
			time.Sleep(almostIdle)
			_, body, _ := readResponse(c)
			return string(body) == "late"
		},
		"a response that is read at 8 kbit/s": func(s *Server) bool {
			c := s.connect()
			c.Write(frame(1, make([]byte, 1000*1000)))
			for range 1000 {
				time.Sleep(time.Second)
				if _, err := io.ReadFull(c, make([]byte, 1000)); err != nil {
					return false
				}
			}
			return true
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, _ := pipeServer(t, Options{}, echo)
				defer s.Close()
				if !served(s) {
					t.Error("the client was not served")
				}
			})
		})
	}
}

func TestAnIdleServerWaitsForASlowLogin(t *testing.T) {
	guarded(t, Options{}, whoAmI, func(_ *Server, _ *watcher, connect func(byte) net.Conn) {
		if got := logInAs(hesitantConn{connect(1)}, "pw"); got != "ann" {
			t.Error(got)
		}
	})
}

func TestTheIdleTimeEndsEverySilence(t *testing.T) {
	serverTLS, _ := selfSigned(t)
	for want, silent := range map[Reason]func(s *Server){
		ReasonIdle:             func(s *Server) { s.connect() },
		ReasonHandshakeTimeout: func(s *Server) { s.connectTLS(serverTLS) },
		ReasonFrameTimeout:     func(s *Server) { s.connect().Write(frame(1, make([]byte, 100))[:50]) },
		ReasonWriteTimeout:     func(s *Server) { s.connect().Write(frame(1, nil)) },
	} {
		synctest.Test(t, func(t *testing.T) {
			s, w := pipeServer(t, Options{}, echo)
			defer s.Close()
			silent(s)
			time.Sleep(almostIdle)
			if s.Stats().Connections != 1 {
				t.Errorf("%s: closed before the idle time", want)
			}
			time.Sleep(2 * time.Minute)
			wantReason(t, w, want)
		})
	}
}

// A request that lacks only its last byte seems about to end, whatever the speed of its client.
func TestAStalledRequestGivesWayToOneThatNeedsItsMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, w := pipeServer(t, Options{RequestMemoryBytes: 4 << 20}, echo)
		defer s.Close()
		big := frame(1, make([]byte, 4<<20))
		s.connect().Write(big[:len(big)-1])
		start := time.Now()
		if got := ask(s.connect(), frame(2, make([]byte, 100_000))); len(got) != 100_000 || time.Since(start) > DefaultStall+slowLook {
			t.Errorf("%d bytes after %v", len(got), time.Since(start))
		}
		wantReason(t, w, ReasonSlow)
	})
}

func TestStalledWritesAreClosedWhenTheirBuffersAddUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := pipeServer(t, Options{ResponseMemoryBytes: 2 * flushBytes}, echo)
		defer s.Close()
		s.connect() // holds no buffer, and stays
		for _, wantOpen := range []int{2, 3, 1} {
			s.connect().Write(frame(1, nil))
			time.Sleep(2 * DefaultWriteTimeout)
			if open := s.Stats().Connections; open != wantOpen {
				t.Errorf("%d connections are open, want %d", open, wantOpen)
			}
		}
	})
}

func TestAFullListenerClosesOnlyItsOwnOverdueConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, w := pipeServer(t, Options{Limits: Limits{PerListener: map[string]int{"small": 2}}}, echo)
		defer s.Close()
		small := &boundListener{Listener: Listener{Name: "small"}, pendingLogins: newPendingLogins()}
		connect := func() net.Conn {
			client, server := net.Pipe()
			go s.admit(small, server)
			synctest.Wait()
			return client
		}
		elsewhere, idle := s.connect(), connect()
		greet(t, idle)
		connect()
		time.Sleep(time.Minute)
		if open := s.Stats().Connections; open != 3 {
			t.Errorf("%d connections are open while nobody waits", open)
		}
		greet(t, connect())
		wantReason(t, w, ReasonHandshakeTimeout)
		greet(t, idle)
		greet(t, elsewhere)
	})
}

func TestSilentConnectionsGoWhenDescriptorsAreShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, w := pipeServer(t, Options{descriptors: 1}, echo)
		defer s.Close()
		if d := closedAfter(t, s.connect(), time.Now()); d != DefaultHandshake {
			t.Errorf("closed after %v", d)
		}
		wantReason(t, w, ReasonHandshakeTimeout)
	})
}

func TestStalledLoginsGiveTheirMemoryBack(t *testing.T) {
	h := handlerFunc(func(_ context.Context, r *Request) { r.NoResponse() })
	guarded(t, Options{}, h, func(s *Server, _ *watcher, connect func(byte) net.Conn) {
		s.unauthenticatedBytes.Store(DefaultLoginMemoryBytes / 2)
		c, login := connect(1), loginFrames(principal.Plain, string(make([]byte, 100_000)))
		ask(c, login[0])
		c.Write(login[1][:50_000])
		if d := closedAfter(t, c, time.Now()); d > DefaultStall+defaultPressureLook {
			t.Errorf("closed after %v", d)
		}
	})
}
