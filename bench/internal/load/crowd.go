package load

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"time"

	"github.com/tidemark-io/tidemark/internal/cli/bench/latency"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// Crowd is clients that connect at the same moment, by SASL_SSL with SCRAM-SHA-512, and stay.
type Crowd struct {
	Login   rig.Login
	Clients int
}

// Arrival is how a Crowd got in. Times count from the moment when all began.
type Arrival struct {
	Half, All time.Duration
	// Retries counts the attempts that the broker closed or left waiting.
	Retries int
}

// A client gives an attempt as long as the Java client does at most, and waits as long after it.
const (
	setupTimeout     = 30 * time.Second
	reconnectBackoff = 100 * time.Millisecond
	crowdPatience    = 2 * time.Minute
)

// ServeCrowd reads a Crowd as JSON, lets it in, and writes its Arrival. It is meant for a process
// of its own, because thousands of busy goroutines would delay whatever else is measured in it.
func ServeCrowd(in io.Reader, out io.Writer) error {
	var crowd Crowd
	if err := json.NewDecoder(in).Decode(&crowd); err != nil {
		return err
	}
	authority, err := os.ReadFile(crowd.Login.CAFile)
	if err != nil {
		return err
	}
	// Go would agree on a post-quantum key exchange with one broker and not with the other.
	config := &tls.Config{RootCAs: x509.NewCertPool(), CurvePreferences: []tls.CurveID{tls.X25519}}
	config.RootCAs.AppendCertsFromPEM(authority)
	arrival, err := crowd.arrive(config)
	if err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(arrival)
}

func (c Crowd) arrive(config *tls.Config) (Arrival, error) {
	var (
		mu      sync.Mutex
		waits   latency.Histogram
		conns   []net.Conn
		retries int
		last    error
		clients sync.WaitGroup
	)
	mechanism, begin := newCachedScram(c.Login.User, c.Login.Password), time.Now()
	for range c.Clients {
		clients.Go(func() {
			for ; time.Since(begin) < crowdPatience; time.Sleep(reconnectBackoff) {
				conn, err := logIn(c.Login.Addrs[0], config, mechanism)
				mu.Lock()
				if err == nil {
					waits.Add(time.Since(begin))
					conns = append(conns, conn)
					mu.Unlock()
					return
				}
				retries, last = retries+1, err
				mu.Unlock()
			}
		})
	}
	clients.Wait()
	for _, conn := range conns {
		conn.Close()
	}
	if len(conns) < c.Clients {
		return Arrival{}, fmt.Errorf("only %d of %d clients got in within %v: %w", len(conns), c.Clients, crowdPatience, last)
	}
	return Arrival{Half: waits.Quantile(0.5), All: waits.Max(), Retries: retries}, nil
}

func logIn(addr string, config *tls.Config, mechanism *cachedScram) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), setupTimeout)
	defer cancel()
	conn, err := (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	deadline, _ := ctx.Deadline()
	_ = conn.SetDeadline(deadline)
	if err := rig.LogIn(ctx, conn, mechanism); err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}
