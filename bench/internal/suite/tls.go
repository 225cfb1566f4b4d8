package suite

import (
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// fetchTLS is fetch over TLS. It uses brokers of its own, because a second listener would
// affect the memory and the start time of the others.
func (r *Run) fetchTLS() error {
	r.down()
	defer r.down()
	var ready []fetched
	for _, p := range r.brokers {
		if p.Name() == peer.Strict {
			continue // reading does not depend on the durability
		}
		s, err := peer.WithListener(p, rig.SSL)
		var f fetched
		if err == nil {
			f, err = r.fillTLS(s)
		}
		if err != nil {
			r.fail("fetch over TLS, start of "+p.Name(), err)
			continue
		}
		ready = append(ready, f)
	}
	settle()
	r.fetchRounds(ready, "fetch over TLS", "TLS")
	return nil
}

// fillTLS starts a broker, warms it with and without TLS, and fills a topic. It records
// the negotiated cipher suite among the settings.
func (r *Run) fillTLS(p peer.Peer) (fetched, error) {
	if err := r.startWarm(p); err != nil {
		return fetched{}, err
	}
	r.running = append(r.running, p)
	f, err := r.fill(p)
	if err != nil {
		return f, err
	}
	return f, r.warmTLS(f)
}

func (r *Run) warmTLS(f fetched) error {
	login := peer.Login(f.p)
	c, err := load.DialAs(login.Addrs[0], login)
	if err != nil {
		return err
	}
	c.Close()
	r.Out.Settings[f.p.Name()+" for TLS"] = []string{"a second listener with a certificate of ECDSA P-256: " + c.Cipher()}
	return r.untilWarm(f.p, 20*time.Second, func() (float64, error) {
		got, err := f.drain(1<<20, 2*time.Second)
		return float64(got.Bytes) / got.Took.Seconds(), err
	})
}

// untilWarm repeats a load until its rate has not risen twice in a row. A JVM encrypts many
// times slower until it has compiled its ciphers, and it takes its time. Its rate may stand still
// meanwhile, so in a whole run Apache Kafka gets the load for at least jvmTime.
func (r *Run) untilWarm(p peer.Peer, jvmTime time.Duration, try func() (rate float64, err error)) error {
	tries := 16
	if r.o.Quick {
		tries = 8
	}
	if r.o.Quick || p.Name() != peer.Kafka {
		jvmTime = 0
	}
	begin := time.Now()
	for best, idle := 0.0, 0; tries > 0 && idle < 2 || time.Since(begin) < jvmTime; tries-- {
		rate, err := try()
		if err != nil {
			return err
		}
		if idle++; rate > 1.1*best {
			best, idle = rate, 0
		}
	}
	return nil
}
