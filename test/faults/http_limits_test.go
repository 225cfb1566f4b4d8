package faults

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

func TestIdleHTTPConnectionsLeaveTheDescriptorsToClientsAndFiles(t *testing.T) {
	const ulimit = 256
	s := testkit.StartServer(t, "")
	s.Wrap = []string{"prlimit", fmt.Sprintf("--nofile=%[1]d:%[1]d", ulimit)}
	s.Restart()
	for range 2 * ulimit {
		c, err := new(net.Dialer).DialContext(t.Context(), "tcp", s.Admin)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		fmt.Fprint(c, "GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n") // the node may have closed it already
	}
	// The probe is accepted after all of them, and comes from the same address.
	testkit.Await(t, "the probe passes", func(ctx context.Context) error {
		req, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+s.Admin+"/readyz", nil)
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return fmt.Errorf("status %d", resp.StatusCode)
		}
		return nil
	})
	newTopic(t, s.Bootstrap(), "beside", 2)
	if err := send(producer(t, s.Bootstrap(), "beside"), 0, 10); err != nil {
		t.Fatal(err)
	}
	if log := s.Log(); strings.Contains(log, "too many open files") || !strings.Contains(log, "has too many connections") {
		t.Errorf("the log is:\n%s", log)
	}
}
