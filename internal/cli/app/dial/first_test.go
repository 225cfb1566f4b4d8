package dial

import (
	"context"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A node that waits for its cluster leaves connections unanswered. The refusal of another must not be told of it too.
func TestARefusalIsNotToldOfSeedsThatAreSilent(t *testing.T) {
	connect := func(ctx context.Context, _, addr string) (net.Conn, error) {
		if host, _, _ := net.SplitHostPort(addr); host == "down" {
			return nil, &net.OpError{Op: "dial", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
		}
		<-ctx.Done()
		return nil, ctx.Err()
	}
	for want, seeds := range map[string][]string{
		"connection refused (1 address), no answer within 3s (2 addresses)": {"waits:1", "waits:2", "down:3"},
		"dial: connect: connection refused":                                 {"down:1", "down:2"},
	} {
		synctest.Test(t, func(t *testing.T) {
			cl, err := kgo.NewClient(kgo.SeedBrokers(seeds...), kgo.Dialer(connect), kgo.DisableClientMetrics())
			if err != nil {
				t.Fatal(err)
			}
			defer cl.Close()
			err = New(nil, 3*time.Second).FirstContact(t.Context(), cl)
			if err == nil || !strings.HasSuffix(err.Error(), want) {
				t.Errorf("%v: %v, want %s", seeds, err, want)
			}
			if !NobodyAnswers(err) {
				t.Errorf("%v: %v counts as an answer", seeds, err)
			}
		})
	}
}
