package with

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/tidemark-io/tidemark/internal/cli/app"
)

// stepTimeout is how long a request to the control URL waits for the cluster.
const stepTimeout = time.Minute

var errNoSuchRequest = errors.New("the control URL takes POST /brokers/ID/crash, POST /brokers/ID/stop, " +
	"POST /brokers/ID/restart and GET /topics/TOPIC/partitions/NUMBER/leader")

// control answers the requests with which a test crashes, stops and restarts brokers.
type control struct {
	a       *app.App
	cluster Cluster
	// secret is the first part of every path. Without it, neither a web page nor a port scanner can end a broker.
	secret string
	// lifetime limits the steps in place of their requests, so that a client that leaves breaks off no restart.
	lifetime context.Context
}

// step does what a request asks for, and returns the text of the answer.
type step func(ctx context.Context, r *http.Request) (string, error)

// startControl returns the control URL of a cluster, and the function that closes it.
func startControl(a *app.App, cluster Cluster) (url string, stop func(), err error) {
	lifetime, cancel := context.WithCancel(context.Background())
	c := &control{a: a, cluster: cluster, secret: rand.Text(), lifetime: lifetime}
	url, stopServing, err := serveOnLoopback(&http.Server{Handler: c.routes(), WriteTimeout: 2 * stepTimeout})
	if err != nil {
		cancel()
		return "", nil, err
	}
	stop = func() {
		cancel()
		stopServing()
	}
	return url + "/" + c.secret, stop, nil
}

func (c *control) routes() http.Handler {
	crash := func(_ context.Context, broker int32) error { return c.cluster.Crash(broker) }
	unknown := func(context.Context, *http.Request) (string, error) { return "", errNoSuchRequest }
	mux := http.NewServeMux()
	mux.Handle("POST /{secret}/brokers/{broker}/crash", c.answer(onBroker(crash)))
	mux.Handle("POST /{secret}/brokers/{broker}/stop", c.answer(onBroker(c.cluster.Stop)))
	mux.Handle("POST /{secret}/brokers/{broker}/restart", c.answer(onBroker(c.cluster.Restart)))
	mux.Handle("GET /{secret}/topics/{topic}/partitions/{partition}/leader", c.answer(c.leader))
	mux.Handle("/{secret}/", c.answer(unknown))
	return http.NewCrossOriginProtection().Handler(mux)
}

// answer runs a step for those who know the secret. The cause of a failure also goes to standard error, because most
// HTTP clients show only the status.
func (c *control) answer(do step) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if subtle.ConstantTimeCompare([]byte(r.PathValue("secret")), []byte(c.secret)) != 1 {
			http.Error(w, "this is not the control URL; use all of it, with its path", http.StatusForbidden)
			return
		}
		ctx, cancel := context.WithTimeout(c.lifetime, stepTimeout)
		defer cancel()
		text, err := do(ctx, r)
		if err != nil {
			c.a.Note("tidemark: %s %s: %v", r.Method, r.URL.Path[1+len(c.secret):], err)
			http.Error(w, err.Error(), statusOf(err))
			return
		}
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		fmt.Fprint(w, text)
	}
}

func statusOf(err error) int {
	if errors.Is(err, errNoSuchRequest) {
		return http.StatusNotFound
	}
	return http.StatusConflict
}

func onBroker(change func(ctx context.Context, broker int32) error) step {
	return func(ctx context.Context, r *http.Request) (string, error) {
		broker, err := numberIn(r, "broker")
		if err != nil {
			return "", err
		}
		return "", change(ctx, broker)
	}
}

func (c *control) leader(ctx context.Context, r *http.Request) (string, error) {
	partition, err := numberIn(r, "partition")
	if err != nil {
		return "", err
	}
	broker, err := c.cluster.Leader(ctx, r.PathValue("topic"), partition)
	return fmt.Sprint(broker), err
}

func numberIn(r *http.Request, name string) (int32, error) {
	number, err := strconv.ParseInt(r.PathValue(name), 10, 32)
	if err != nil {
		return 0, fmt.Errorf("%q is not the number of a %s; %w", r.PathValue(name), name, errNoSuchRequest)
	}
	return int32(number), nil
}
