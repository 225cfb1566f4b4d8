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
	r.settle()
	r.fetchRounds(ready, "fetch over TLS", "TLS")
	return nil
}

// fillTLS starts a broker, fills a topic, and warms the broker by reading it. It records
// the negotiated cipher suite among the settings.
func (r *Run) fillTLS(p peer.Peer) (fetched, error) {
	r.running = append(r.running, p)
	if err := peer.Start(p); err != nil {
		return fetched{}, err
	}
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
		got, err := f.drain(1<<20, warmTurn(f.p))
		return float64(got.Bytes) / got.Took.Seconds(), err
	})
}
