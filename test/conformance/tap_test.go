package conformance

import (
	"encoding/binary"
	"io"
	"net"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// tap passes plaintext connections on to a broker, and reads the headers of their requests. That
// tells a re-authentication (KIP-368) from a new connection, whichever the client and the broker.
type tap struct {
	addr    string
	writers sync.Map // the ids of clients that wrote after a second login on one connection
}

func startTap(t *testing.T, broker string) *tap {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { l.Close() })
	p := &tap{addr: l.Addr().String()}
	go func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			go p.relay(client, broker)
		}
	}()
	return p
}

func (p *tap) relay(client net.Conn, addr string) {
	defer client.Close()
	broker, err := net.Dial("tcp", addr)
	if err != nil {
		return
	}
	defer broker.Close()
	go func() { io.Copy(client, broker); client.Close() }()
	requests := io.TeeReader(client, broker)
	for logins := 0; ; {
		var head struct {
			SizeBytes     int32
			Key           kmsg.Key
			Version       int16
			CorrelationID int32
			ClientIDBytes int16
		}
		if binary.Read(requests, binary.BigEndian, &head) != nil {
			return
		}
		rest := make([]byte, int(head.SizeBytes)+4-binary.Size(head))
		if _, err := io.ReadFull(requests, rest); err != nil {
			return
		}
		if head.Key == kmsg.SASLHandshake {
			logins++
		}
		if head.Key == kmsg.Produce && logins > 1 {
			p.writers.Store(string(rest[:head.ClientIDBytes]), true)
		}
	}
}

func (p *tap) wroteAfterSecondLogin(clientID string) bool {
	_, ok := p.writers.Load(clientID)
	return ok
}
