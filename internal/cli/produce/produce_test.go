package produce

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/cli/app"
)

func onFake(t *testing.T, in io.Reader) (*app.App, *bytes.Buffer, *kfake.Cluster) {
	t.Helper()
	c, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	var said bytes.Buffer
	return &app.App{In: in, Out: io.Discard, Err: &said, Bootstrap: c.ListenAddrs(), Timeout: 10 * time.Second}, &said, c
}

func defaults() options {
	return options{acks: "all", compression: "none", partition: -1, maxRecord: 1 << 20}
}

// TestReasonOfTheBroker: a broker whose disk is full refuses every attempt. The user reads
// that, and not that there was no answer.
func TestReasonOfTheBroker(t *testing.T) {
	a, _, c := onFake(t, strings.NewReader("a\n"))
	c.ControlKey(int16(kmsg.Produce), func(kreq kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		req := kreq.(*kmsg.ProduceRequest)
		resp := req.ResponseKind().(*kmsg.ProduceResponse)
		resp.Topics = []kmsg.ProduceResponseTopic{{Topic: req.Topics[0].Topic, TopicID: req.Topics[0].TopicID, Partitions: []kmsg.ProduceResponseTopicPartition{{ErrorCode: kerr.KafkaStorageError.Code}}}}
		return resp, nil, true
	})
	if err := run(t.Context(), a, "t", nil, defaults()); !errors.Is(err, kerr.KafkaStorageError) {
		t.Errorf("got %v", err)
	}
}

// TestInterruptWhileWaitingForInput: Ctrl-C ends the command although nobody presses Enter.
func TestInterruptWhileWaitingForInput(t *testing.T) {
	in, typing := io.Pipe()
	defer typing.Close()
	a, said, _ := onFake(t, in)
	a.Interactive = true
	ctx, interrupt := context.WithCancel(t.Context())
	go func() {
		typing.Write([]byte("typed\n")) // returns when it was read
		interrupt()
	}()
	if err := run(ctx, a, "t", nil, defaults()); err == nil {
		t.Error("an interrupted command succeeded")
	}
	if !strings.Contains(said.String(), "Ctrl-D") {
		t.Errorf("the user is not told how to end: %q", said)
	}
}
