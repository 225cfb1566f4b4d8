package httplimit

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"time"

	"github.com/tidemark-io/tidemark/internal/security/descriptors"
)

// Options configure Serve.
type Options struct {
	// TLS is nil for plain HTTP.
	TLS *tls.Config
	// OnLimit is told, at most once a minute, whose connection was closed for a limit. It may be nil.
	OnLimit func(from netip.Addr)
}

// Serve is srv.Serve with limits on the connections of a TCP listener. It also gives srv each time limit that it
// lacks. Call it once for a server.
func Serve(srv *http.Server, tcp net.Listener, o Options) error {
	return serve(srv, &listener{Listener: tcp, limits: limitsFor(descriptors.Limit()), onLimit: o.OnLimit}, o.TLS)
}

func serve(srv *http.Server, l *listener, conf *tls.Config) error {
	srv.ReadHeaderTimeout = cmp.Or(srv.ReadHeaderTimeout, 10*time.Second)
	srv.ReadTimeout = cmp.Or(srv.ReadTimeout, 30*time.Second)
	srv.WriteTimeout = cmp.Or(srv.WriteTimeout, time.Minute)
	srv.IdleTimeout = cmp.Or(srv.IdleTimeout, 2*time.Minute)
	srv.MaxHeaderBytes = cmp.Or(srv.MaxHeaderBytes, 64<<10)
	srv.Protocols = new(http.Protocols)
	srv.Protocols.SetHTTP1(true) // with HTTP/2, one connection could hold many requests
	srv.ConnContext = withConn
	srv.Handler = tracked(srv.Handler)
	if conf != nil {
		return srv.Serve(tls.NewListener(l, conf))
	}
	return srv.Serve(l)
}

// connKey finds the conn of a request in its context.
type connKey struct{}

func withConn(ctx context.Context, nc net.Conn) context.Context {
	if secured, ok := nc.(*tls.Conn); ok {
		nc = secured.NetConn()
	}
	return context.WithValue(ctx, connKey{}, nc)
}

// tracked tells each connection when its request is being handled.
func tracked(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c := r.Context().Value(connKey{}).(*conn)
		c.progress()
		defer c.handling.Store(false)
		if r.Body == http.NoBody {
			c.handling.Store(true)
		} else {
			r = r.WithContext(r.Context()) // a copy, because net/http looks at the body of its own
			r.Body = trackedBody{r.Body, c}
		}
		next.ServeHTTP(w, r)
	})
}

// trackedBody is the body of a request. Until its end, the connection waits for the client.
type trackedBody struct {
	io.ReadCloser
	c *conn
}

func (b trackedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.c.progress()
	if errors.Is(err, io.EOF) {
		b.c.handling.Store(true)
	}
	return n, err
}
