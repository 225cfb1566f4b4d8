package ceiling

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// Server writes the batches of each partition to a file in Dir.
type Server struct {
	Dir  string
	Sync bool // all partitions share one file, and each response waits for its fdatasync

	mu    sync.Mutex
	topic string
	files map[int32]*file
}

type file struct {
	f   *os.File
	mu  sync.Mutex
	end int64

	syncMu  sync.Mutex
	durable int64
}

// Serve handles Produce requests of version 9 on l.
func (s *Server) Serve(l net.Listener) error {
	for {
		c, err := l.Accept()
		if err != nil {
			return err
		}
		go func() {
			defer c.Close()
			if err := s.conn(c); !errors.Is(err, io.EOF) { // conn returns only with an error
				fmt.Fprintln(os.Stderr, "ceiling:", err)
			}
		}()
	}
}

func (s *Server) conn(c net.Conn) error {
	var head [4]byte
	var frame, out []byte
	req, resp := kmsg.NewPtrProduceRequest(), kmsg.NewPtrProduceResponse()
	req.SetVersion(9)
	resp.SetVersion(9)
	resp.Topics = make([]kmsg.ProduceResponseTopic, 1)
	answer := func(b []byte) error { _, err := c.Write(b); return err }
	if s.Sync {
		durable := s.answerWhenDurable(c)
		defer close(durable)
		answer = func(b []byte) error { durable <- s.owed(b); return nil }
	}
	for {
		if _, err := io.ReadFull(c, head[:]); err != nil {
			return err
		}
		n := int(binary.BigEndian.Uint32(head[:]))
		if cap(frame) < n {
			frame = make([]byte, n)
		}
		frame = frame[:n]
		if _, err := io.ReadFull(c, frame); err != nil {
			return err
		}
		if frame[0] != 0 || frame[1] != 0 { // not a Produce request: somebody checks whether the server is up
			if _, err := c.Write(append([]byte{0, 0, 0, 4}, frame[4:8]...)); err != nil {
				return err
			}
			continue
		}
		client := int(binary.BigEndian.Uint16(frame[8:]))
		if err := req.UnsafeReadFrom(frame[10+client+1:]); err != nil {
			return err
		}
		if err := s.store(&req.Topics[0], &resp.Topics[0]); err != nil {
			return err
		}
		out = append(out[:0], 0, 0, 0, 0)
		out = append(append(out, frame[4:8]...), 0) // correlation id, no tagged fields
		out = resp.AppendTo(out)
		binary.BigEndian.PutUint32(out, uint32(len(out)-4))
		if err := answer(out); err != nil {
			return err
		}
	}
}

// store checks and writes the batches of a request, and fills in the response.
func (s *Server) store(t *kmsg.ProduceRequestTopic, resp *kmsg.ProduceResponseTopic) error {
	resp.Topic, resp.Partitions = t.Topic, resp.Partitions[:0]
	for _, p := range t.Partitions {
		if err := record.Batch(p.Records).Verify(); err != nil {
			return err
		}
		at, err := s.write(t.Topic, p.Partition, p.Records)
		if err != nil {
			return err
		}
		resp.Partitions = append(resp.Partitions, kmsg.ProduceResponseTopicPartition{Partition: p.Partition, BaseOffset: at})
	}
	return nil
}

func (s *Server) write(topic string, partition int32, b []byte) (int64, error) {
	if s.Sync {
		partition = 0
	}
	f, err := s.file(topic, partition)
	if err != nil {
		return 0, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	at := f.end
	f.end += int64(len(b))
	_, err = f.f.WriteAt(b, at)
	return at, err
}

// file opens the file of a partition. A new topic replaces the last one.
func (s *Server) file(topic string, partition int32) (*file, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if topic != s.topic {
		for _, f := range s.files {
			f.f.Close()
			_ = os.Remove(f.f.Name()) // the directory is removed at the end anyway
		}
		s.topic, s.files = topic, map[int32]*file{}
	}
	if f := s.files[partition]; f != nil {
		return f, nil
	}
	name := filepath.Join(s.Dir, fmt.Sprintf("%s-%d.log", topic, partition))
	f, err := os.Create(name)
	if err != nil {
		return nil, err
	}
	s.files[partition] = &file{f: f}
	return s.files[partition], nil
}
