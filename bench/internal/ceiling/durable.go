package ceiling

import (
	"bytes"
	"fmt"
	"net"
	"os"
)

// maxOwed is more than any load has under way on one connection.
const maxOwed = 64

// owed is a response that may leave once its file is durable up to end.
type owed struct {
	response []byte
	file     *file
	end      int64
}

// owed returns the response for the records that were just written.
func (s *Server) owed(response []byte) owed {
	s.mu.Lock()
	f := s.files[0]
	s.mu.Unlock()
	return owed{bytes.Clone(response), f, f.size()}
}

// answerWhenDurable sends the responses of c in order, while its next requests are read.
func (s *Server) answerWhenDurable(c net.Conn) chan<- owed {
	responses := make(chan owed, maxOwed)
	go func() {
		for o := range responses {
			if err := o.file.syncTo(o.end); err != nil {
				fmt.Fprintln(os.Stderr, "ceiling:", err)
				c.Close()
			}
			_, _ = c.Write(o.response) // the reader notices a broken connection
		}
	}()
	return responses
}

func (f *file) size() int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.end
}

// syncTo makes the first end bytes durable, unless the fsync of another connection has.
func (f *file) syncTo(end int64) error {
	f.syncMu.Lock()
	defer f.syncMu.Unlock()
	if f.durable >= end {
		return nil
	}
	f.durable = f.size()
	return fdatasync(f.f)
}
