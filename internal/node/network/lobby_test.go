package network

import (
	"context"
	"encoding/binary"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/memory"
	"github.com/tidemark-io/tidemark/internal/security/principal"
)

const followerID, toolID = "broker-3-fetcher", "tidemark-cli"

// withClientID returns a frame with another client id.
func withClientID(id string, f []byte) []byte {
	const at = 12
	oldSize := max(0, int(int16(binary.BigEndian.Uint16(f[at:]))))
	out := slices.Concat(f[:at], binary.BigEndian.AppendUint16(nil, uint16(len(id))), []byte(id), f[at+2+oldSize:])
	binary.BigEndian.PutUint32(out, uint32(len(out)-4))
	return out
}

// sharedListener is one for brokers and clients, in virtual time.
type sharedListener struct {
	*Server
	seen *watcher
	gate *boundListener
}

func newSharedListener(t *testing.T, o Options, logins Authenticator, h Handler) sharedListener {
	o.descriptors = 1 << 20
	s, w := pipeServer(t, o, h)
	t.Cleanup(func() { s.Close() })
	l := Listener{Name: "shared", ForBrokers: true, SASL: logins}
	return sharedListener{s, w, &boundListener{Listener: l, pendingLogins: newPendingLogins()}}
}

func (l sharedListener) dial() net.Conn {
	client, server := net.Pipe()
	l.admit(l.gate, server)
	return client
}

// visitor has logged in if it had to, and sent a request.
type visitor struct {
	net.Conn
	answer chan string
}

func (l sharedListener) visit(clientID, user string) visitor {
	frames := [][]byte{encodeRequest(&kmsg.ApiVersionsRequest{})}
	if l.gate.SASL != nil {
		frames = append(frames, loginFrames(principal.Plain, "\x00"+user+"\x00pw")...)
	}
	frames = append(frames, frame(1, nil))
	for i := range frames {
		frames[i] = withClientID(clientID, frames[i])
	}
	v := visitor{l.dial(), make(chan string, 1)}
	go func() { v.answer <- ask(v, frames...) }()
	synctest.Wait()
	return v
}

func (v visitor) want(t *testing.T, want string) {
	t.Helper()
	synctest.Wait()
	got := "waiting"
	if len(v.answer) > 0 {
		got = "served"
		if <-v.answer == "closed" {
			got = "closed"
		}
	}
	if got != want {
		t.Fatalf("the connection is %s, want %s", got, want)
	}
}

func TestBrokersAndToolsPassTheClientsThatWait(t *testing.T) {
	const places = 4
	for name, o := range map[string]Options{
		"max.connections":      {Limits: Limits{MaxConnections: places}},
		"the listener's limit": {Limits: Limits{PerListener: map[string]int{"shared": places}}},
		"memory":               {Memory: memory.NewBudget(places * plainConnectionBytes)},
	} {
		t.Run(name, func(t *testing.T) {
			for _, logins := range []Authenticator{nil, doorman{}} {
				synctest.Test(t, func(t *testing.T) {
					l := newSharedListener(t, o, logins, echo)
					var clients []visitor
					for range places + maxLobby {
						clients = append(clients, l.visit("shop", "ann"))
					}
					for _, id := range []string{followerID, "broker-3-txn", toolID} {
						v := l.visit(id, "ann")
						v.want(t, "served")
						v.Close()
					}
					clients[places-1].want(t, "served")
					clients[places].want(t, "closed")
					clients[places+1].want(t, "waiting")
					clients[0].Close()
					clients[places+1].want(t, "served")
					clients[places+2].want(t, "waiting")
				})
			}
			if left := o.Memory.Usage().UsedBytes; left != 0 {
				t.Errorf("%d bytes stay charged", left)
			}
		})
	}
}

func TestIdleClientsAreServedWhileMemoryIsFree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const clients = 3000
		budget := memory.NewBudget(48 << 20) // that of a node with 128 MiB
		l := newSharedListener(t, Options{Memory: budget}, nil, echo)
		for range clients {
			l.visit("shop", "").want(t, "served")
		}
		if got := budget.Largest(memory.Connections, 2); len(got) != 1 || got[0].Count != clients {
			t.Errorf("the holders are %+v", got)
		}
	})
}

func TestAWaitingClientGetsTheMemoryThatGroupsGiveBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		budget := memory.NewBudget(4 * plainConnectionBytes)
		budget.Add(memory.Groups, 1<<30)
		l := newSharedListener(t, Options{Memory: budget}, nil, echo)
		l.visit("shop", "").want(t, "served")
		second := l.visit("shop", "")
		second.want(t, "waiting")
		budget.Add(memory.Groups, -1<<30)
		time.Sleep(defaultPressureLook)
		second.want(t, "served")
	})
}

func TestSilentConnectionsAndLargeRequestsDoNotBlockTheLobby(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newSharedListener(t, Options{Limits: Limits{MaxConnections: 1}}, nil, echo)
		l.visit("shop", "").want(t, "served")
		go l.dial().Write(frame(1, make([]byte, 1<<20)))
		synctest.Wait()
		if held := l.Stats().RequestMemoryBytes; held != 0 {
			t.Errorf("a client that waits holds %d bytes", held)
		}
		start := time.Now()
		for range 3 * maxLobby {
			l.dial()
		}
		l.visit(followerID, "").want(t, "served")
		if took := time.Since(start); took < greetingTime || took > 4*greetingTime {
			t.Errorf("the follower got in after %v", took)
		}
	})
}

func TestAClientIDAloneTakesNoPlaceOfABroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := Options{Limits: Limits{MaxConnections: 1}, IsNode: func(id *principal.Identity) bool { return id.Principal.Name == "node" }}
		l := newSharedListener(t, o, doorman{}, echo)
		l.visit("shop", "ann").want(t, "served")
		l.visit(followerID, "bob").want(t, "closed")
		for range spareToolPlaces {
			l.visit(toolID, "node").want(t, "served")
		}
		l.visit(toolID, "node").want(t, "closed")
		l.visit(followerID, "node").want(t, "served")
	})
}

func TestOnlyBrokersAndToolsKeepASpareDescriptor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newSharedListener(t, Options{}, nil, echo)
		for id, want := range map[string]string{followerID: "served", toolID: "served", "shop": "closed"} {
			client, server := net.Pipe()
			kept := &ticket{listener: &l.gate.Listener, hasKeptDescriptor: true}
			l.enter(kept)
			l.start(server, l.gate, kept)
			if got := ask(client, withClientID(id, frame(1, []byte("served")))); got != want {
				t.Errorf("%s is %s", id, got)
			}
		}
		l.seen.await(t, "one turned away", func() bool { return slices.Equal(l.seen.turned, []string{string(ReasonDescriptors)}) })
	})
}

func TestAFollowerIsServedWhileClientsHoldAllRequestMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := handlerFunc(func(ctx context.Context, r *Request) {
			if r.Header.ClientID != followerID {
				<-ctx.Done()
			}
			echo(ctx, r)
		})
		l := newSharedListener(t, Options{RequestMemoryBytes: 256 << 10}, nil, h)
		for l.Stats().BudgetWaiters == 0 {
			go l.dial().Write(frame(1, make([]byte, 2000)))
			synctest.Wait()
		}
		follower := l.visit(followerID, "")
		follower.want(t, "served")
		go func() { follower.answer <- ask(follower, withClientID(followerID, frame(2, make([]byte, 8000)))) }()
		follower.want(t, "served")
	})
}

func TestALargeAnswerCostsItsConnectionOnlyWhileMemoryIsShort(t *testing.T) {
	for groupBytes, wantOpen := range map[int64]int{0: 1, 1 << 20: 0} {
		synctest.Test(t, func(t *testing.T) {
			budget := memory.NewBudget(1 << 20)
			budget.Add(memory.Groups, groupBytes)
			l := newSharedListener(t, Options{Memory: budget, ResponseMemoryBytes: 100_000}, nil, echo)
			l.dial().Write(frame(1, make([]byte, 300_000)))
			synctest.Wait()
			if open := l.Stats().Connections; open != wantOpen {
				t.Errorf("beside %d bytes of groups, %d connections are open", groupBytes, open)
			}
		})
	}
}
