package dial

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// pausable is a listener whose broker can be stopped as by SIGSTOP.
type pausable struct {
	net.Listener
	dialer *Dialer
	pause  sync.RWMutex
	asked  atomic.Int32
}

type pausableConn struct {
	net.Conn
	l *pausable
}

func (l *pausable) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	l.asked.Add(1)
	return pausableConn{c, l}, err
}

func (c pausableConn) Write(b []byte) (int, error) {
	c.l.pause.RLock()
	defer c.l.pause.RUnlock()
	return c.Conn.Write(b)
}

// suspect gives the broker only the dialer's short patience.
func (l *pausable) suspect() {
	l.dialer.mu.Lock()
	defer l.dialer.mu.Unlock()
	delete(l.dialer.slow, l.Addr().String())
}

func (l *pausable) stop(t *testing.T) (resume func()) {
	l.suspect()
	l.pause.Lock()
	resume = sync.OnceFunc(l.pause.Unlock)
	t.Cleanup(resume)
	return resume
}

// cluster returns a client whose requests would wait for a minute, and the listeners of its brokers.
// Each broker has the whole minute until it is suspected, so that a stall of the machine makes no healthy one silent.
func cluster(t *testing.T, brokers int, prepare ...func(*kfake.Cluster)) (*Dialer, *kgo.Client, []*pausable) {
	d := New(nil, time.Minute)
	d.patience = 300 * time.Millisecond
	var listeners []*pausable
	fake, err := kfake.NewCluster(kfake.NumBrokers(brokers), kfake.ListenFn(func(network, addr string) (net.Listener, error) {
		l, err := net.Listen(network, addr)
		listeners = append(listeners, &pausable{Listener: l, dialer: d})
		return listeners[len(listeners)-1], err
	}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(fake.Close)
	for _, do := range prepare {
		do(fake)
	}
	for _, addr := range fake.ListenAddrs() {
		d.slow[addr] = time.Now().Add(time.Hour)
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(fake.ListenAddrs()...), kgo.Dialer(d.Dial), kgo.RequestTimeoutOverhead(time.Minute),
		kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond }))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return d, cl, listeners
}

func askAnyBroker(t *testing.T, cl *kgo.Client) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 40*time.Second)
	defer cancel()
	for range 12 { // each broker has its turn several times
		if _, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, cl); err != nil {
			t.Fatal(err)
		}
	}
}

func TestTheOthersAnswerWhicheverSeedIsSilent(t *testing.T) {
	for _, silent := range []int{0, 1, 2} {
		d, cl, listeners := cluster(t, 3)
		listeners[silent].stop(t)
		if err := d.FirstContact(t.Context(), cl); err != nil {
			t.Fatal(err)
		}
		askAnyBroker(t, cl)
		askAnyBroker(t, cl)
		if n := listeners[silent].asked.Load(); n > 3 { // as a seed, as a broker, and by the probe
			t.Errorf("the silent broker %d got %d connections", silent, n)
		}
	}
}

func TestABrokerThatFallsSilentIsLeftOutUntilItAnswers(t *testing.T) {
	d, cl, listeners := cluster(t, 3)
	if err := d.FirstContact(t.Context(), cl); err != nil {
		t.Fatal(err)
	}
	askAnyBroker(t, cl)
	resume := listeners[1].stop(t)
	askAnyBroker(t, cl)
	_, err := cl.Broker(1).RetriableRequest(t.Context(), kmsg.NewPtrListGroupsRequest())
	if silent, ok := errors.AsType[*SilentError](err); !ok || silent.Addr != listeners[1].Addr().String() {
		t.Fatalf("asking the silent broker gives %v", err)
	}
	resume()
	for limit := time.After(time.Minute); err != nil; {
		select {
		case <-limit:
			t.Fatalf("the broker is back, but: %v", err)
		case <-time.After(10 * time.Millisecond):
			_, err = cl.Broker(1).Request(t.Context(), kmsg.NewPtrListGroupsRequest())
		}
	}
}

func TestABrokerThatAnswersInTimeIsNotSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := New(nil, time.Minute)
		d.several.Store(true)
		client, broker := net.Pipe()
		c := &conn{Conn: client, dialer: d, addr: "127.0.0.1:1"}
		defer c.Close()
		go func() {
			broker.Read(make([]byte, 100))
			time.Sleep(d.patience - time.Millisecond)
			broker.Write([]byte{0})
		}()
		c.Write(kmsg.NewRequestFormatter().AppendRequest(nil, kmsg.NewPtrMetadataRequest(), 0))
		if _, err := c.Read(make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(d.timeout)
		if err := d.refusal(t.Context(), c.addr); err != nil || c.endWait(false) != nil {
			t.Errorf("after its answer: %v, and the connection has %v", err, c.endWait(false))
		}
	})
}

func TestTheOnlyBrokerIsWaitedFor(t *testing.T) {
	d, cl, listeners := cluster(t, 1)
	if err := d.FirstContact(t.Context(), cl); err != nil {
		t.Fatal(err)
	}
	time.AfterFunc(3*d.patience, listeners[0].stop(t))
	if _, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), cl.SeedBrokers()[0]); err != nil {
		t.Fatal(err)
	}
}

func TestABrokerWithSlowMetadataIsWaitedForOnceItHasAnsweredTheProbe(t *testing.T) {
	var delay atomic.Int64
	d, cl, listeners := cluster(t, 3, func(fake *kfake.Cluster) {
		fake.ControlKey(kmsg.Metadata.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
			if fake.KeepControl(); fake.CurrentNode() == 1 {
				fake.SleepControl(func() { <-time.After(time.Duration(delay.Load())) })
			}
			return nil, nil, false
		})
	})
	if err := d.FirstContact(t.Context(), cl); err != nil {
		t.Fatal(err)
	}
	askAnyBroker(t, cl)
	listeners[1].suspect()
	delay.Store(int64(2 * d.patience))
	ask := func() error {
		_, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), cl.Broker(1))
		return err
	}
	for limit := time.After(30 * time.Second); ask() != nil; {
		select {
		case <-limit:
			t.Fatal("the broker counts as silent every time")
		case <-time.After(10 * time.Millisecond):
		}
	}
	if err := ask(); err != nil {
		t.Errorf("after it has answered late: %v", err)
	}
}
