package server

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// alias stands for a name in DNS: each new connection goes to the address that it has at that moment.
type alias struct {
	net.Listener
	leadsTo atomic.Pointer[string]
	// raftReached has the addresses to which a connection for raft's messages has gone.
	raftReached sync.Map
}

func newAlias(t *testing.T, leadsTo string) *alias {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	a := &alias{Listener: l}
	a.leadsTo.Store(&leadsTo)
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go a.forward(c)
		}
	}()
	return a
}

func (a *alias) forward(near net.Conn) {
	defer near.Close()
	address := *a.leadsTo.Load()
	far, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	defer far.Close()
	go func() {
		io.Copy(near, far)
		near.Close()
	}()
	greeting := make([]byte, 1024)
	n, _ := near.Read(greeting)
	if bytes.Contains(greeting[:n], []byte("raft-client")) {
		a.raftReached.Store(address, true)
	}
	io.Copy(far, io.MultiReader(bytes.NewReader(greeting[:n]), near))
}

func TestANodeJoinsAgainAfterItsAddressHasLedToAnother(t *testing.T) {
	t.Parallel()
	c := newCluster(t, combined, combined, combined)
	right, wrong := c.voterAddr(2), c.voterAddr(0)
	name := newAlias(t, right)
	c.set = []string{strings.Replace(c.staticVoters(0, 1, 2), right, name.Addr().String(), 1)}
	c.format(config.Format{}, 0, 1, 2)
	c.start(0, 1, 2)
	c.stop(2)
	c.createTopic(0, "before") // so the others have a leader, which calls node 2 all the time
	name.leadsTo.Store(&wrong)
	testkit.Await(t, "a connection to the wrong node", func(context.Context) error {
		if _, ok := name.raftReached.Load(wrong); !ok {
			return errors.New("there is none")
		}
		return nil
	})
	name.leadsTo.Store(&right)
	c.createTopic(0, "during")
	c.start(2)
	c.awaitMetadata(2, 3, 2)
}
