package peer

import (
	"context"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
)

func TestProber(t *testing.T) {
	refused := syscall.ECONNREFUSED
	for _, tc := range []struct {
		name  string
		dials []error // of Meet, then of Gone; the last one repeats
		gone  bool
	}{
		{"killed", []error{nil, refused}, true},
		{"the listener closes last", []error{nil, nil, syscall.ECONNRESET, refused}, true},
		{"its name resolved late", []error{&net.DNSError{}, nil, refused}, true},
		{"only the connection broke", []error{nil}, false},
		{"the network is silent", []error{nil, context.DeadlineExceeded}, false},
		{"no route", []error{nil, syscall.EHOSTUNREACH}, false},
		{"an address for other networks", []error{refused}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			p, calls := NewProber(), -1
			p.dial = func(context.Context, string, string) (net.Conn, error) {
				calls++
				c, _ := net.Pipe()
				return c, tc.dials[min(calls, len(tc.dials)-1)]
			}
			p.Meet(t.Context(), 1, "a:1")
			if got := p.Gone(t.Context(), 1, "a:1"); got != tc.gone {
				t.Errorf("%s: gone is %v", tc.name, got)
			}
		})
	}
}
