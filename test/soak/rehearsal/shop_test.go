package rehearsal

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// The logins of the applications.
const (
	shopUser     = "shop"     // writes the orders
	billingUser  = "billing"  // bills and mails them
	statsUser    = "stats"    // counts them
	profilesUser = "profiles" // writes the users
)

// shop has the applications and their ledgers. Each start method returns the function that stops its application in an
// orderly way.
type shop struct {
	*operator
	python, registry string

	mu sync.Mutex
	// mailed counts how often the share group has finished each order, by its id.
	mailed map[string]int
	// users has the last acknowledged value of each key of the compacted topic. A deleted key is absent.
	users map[string]string
	// archived has the values that were committed to each archive.
	archived []string
}

// startPython starts a role of testdata/shop.py.
func (s *shop) startPython(c *site, user, role string) (stop func()) {
	script, err := filepath.Abs("testdata/shop.py")
	s.must(err)
	argv := []string{"env", "-C", s.dir, "no_proxy=*", s.python, script, role, s.registry, s.path("cluster/ca.pem")}
	p := s.start(role, append(argv, c.Login(user).Librdkafka()...)...)
	return func() {
		if code := p.Terminate(); code != 0 {
			s.t.Fatalf("%s has ended with exit code %d", role, code)
		}
	}
}

// startStreams starts the application that counts the orders of each customer, with its state in the directory "state".
func (s *shop) startStreams(c *site) (stop func()) {
	p := s.start("streams", "env", "KAFKA_TOOL_OPTS="+testkit.ToolOpts, "bash", testkit.PeerScript(), "run",
		"testdata/CountOrders.java", c.ConfigOf(statsUser), s.path("state"))
	return func() { p.Terminate() }
}

// loop calls step until the returned function is called.
func (s *shop) loop(what string, step func() error) (stop func()) {
	stopping, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for stopping.Err() == nil {
			if err := step(); err != nil && s.t.Context().Err() == nil {
				s.t.Errorf("%s: %v", what, err)
				return
			}
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	s.t.Cleanup(stop)
	return stop
}

// startMailer starts a worker of the share group mailers.
func (s *shop) startMailer(c *site) (stop func()) {
	cl := c.Client(billingUser, kgo.ShareGroup("mailers"), kgo.ConsumeTopics("orders"))
	stopLoop := s.loop("the mailer", func() error {
		ctx, cancel := context.WithTimeout(s.t.Context(), time.Second)
		defer cancel()
		for r := range cl.PollFetches(ctx).RecordsAll() {
			s.mu.Lock()
			s.mailed[string(r.Headers[0].Value)]++
			s.mu.Unlock()
			r.Ack(kgo.AckAccept)
		}
		return cl.FlushAcks(s.t.Context())
	})
	return func() {
		stopLoop()
		cl.Close()
	}
}

// startProfiles starts a producer that changes the users 10 to 29 again and again.
func (s *shop) startProfiles(c *site) (stop func()) {
	cl := c.Client(profilesUser)
	n := 0
	return s.loop("the producer of users", func() error {
		time.Sleep(100 * time.Millisecond) // the pace of the load
		n++
		return s.setUser(cl, fmt.Sprint("user", 10+n%20), fmt.Append(nil, time.Now().UnixNano()))
	})
}

// setUser writes the value of a user, or a tombstone for nil.
func (s *shop) setUser(cl *kgo.Client, key string, value []byte) error {
	if err := cl.ProduceSync(s.t.Context(), &kgo.Record{Topic: "users", Key: []byte(key), Value: value}).FirstErr(); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.users[key] = string(value)
	if value == nil {
		delete(s.users, key)
	}
	return nil
}

// setUsers gives some users the same value, or deletes them.
func (s *shop) setUsers(c *site, value []byte, keys ...string) {
	s.t.Helper()
	cl := c.Client(profilesUser)
	defer cl.Close()
	for _, key := range keys {
		s.must(s.setUser(cl, key, value))
	}
}

// ledger returns the whole lines of a file that shop.py writes. Each is an order's id and its customer.
func (s *shop) ledger(name string) []string {
	text, err := os.ReadFile(s.path(name))
	if !errors.Is(err, os.ErrNotExist) {
		s.must(err)
	}
	lines := strings.Split(string(text), "\n")
	return lines[:len(lines)-1]
}

// secured describes a cluster with TLS, SCRAM and ACLs, whose internal topics are small.
func secured(system rig.System, users ...string) rig.Spec {
	return rig.Spec{System: system, Security: &rig.Security{Users: users}, Settings: []string{
		"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
		"group.initial.rebalance.delay.ms=0", "auto.create.topics.enable=false", "log.cleaner.backoff.ms=1000",
	}}
}
