package with

import (
	"net"
	"net/http"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/security/httplimit"
)

// serveOnLoopback serves on a free port until stop, which does not wait for clients.
func serveOnLoopback(srv *http.Server) (url string, stop func(), err error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", nil, app.Failed("listen on a free port of 127.0.0.1: %w", err)
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = httplimit.Serve(srv, listener, httplimit.Options{}) // it closes the listener, so clients see a failure
	}()
	stop = func() {
		_ = srv.Close() // the process is about to end
		<-ended
	}
	return "http://" + listener.Addr().String(), stop, nil
}
