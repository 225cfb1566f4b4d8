package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// pushedKeys is how many keys the records of pushThroughFaults have. Record n has the key n % pushedKeys.
const pushedKeys = 7

// application is an endpoint of push with an inbox. It fails now and then.
type application struct {
	sync.Mutex
	requests int
	applied  map[int]bool
	fault    error
}

func (a *application) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil { // push was killed
		return
	}
	n, _ := strconv.Atoi(string(body))
	a.Lock()
	defer a.Unlock()
	switch a.requests++; {
	case a.requests%50 == 0:
		w.WriteHeader(http.StatusServiceUnavailable)
	case a.requests%11 == 0:
		w.WriteHeader(http.StatusInternalServerError)
	case n >= pushedKeys && !a.applied[n-pushedKeys]:
		a.fault = fmt.Errorf("record %d came before record %d of its key was done", n, n-pushedKeys)
	default:
		a.applied[n] = true
	}
}

// await waits until so many records are applied.
func (a *application) await(o *operator, n int64) {
	o.t.Helper()
	o.await(fmt.Sprint(n, " pushed records"), func(context.Context) error {
		a.Lock()
		defer a.Unlock()
		if o.must(a.fault); int64(len(a.applied)) < n {
			return fmt.Errorf("%d are applied", len(a.applied))
		}
		return nil
	})
}

// pushThroughFaults lets "tidemark push" deliver while its partitions move, nodes die, and it is killed
// itself. Every record must arrive, in the order of its key, and be committed.
func pushThroughFaults(o *operator) *node {
	topic := fmt.Sprint("pushed-", o.checks)
	o.placement[topic] = [][]int32{o.anyReplicas(3), o.anyReplicas(3)}
	o.tell("push %s from %v", topic, o.placement[topic])
	o.createPlaced(topic, o.placement[topic])
	app := &application{applied: map[int]bool{}}
	endpoint := httptest.NewServer(app)
	defer endpoint.Close()
	var push rig.Process
	defer func() {
		if push.Kill(); o.t.Failed() {
			o.t.Logf("push:\n%s", push.Tail(40))
		}
	}()
	argv := []string{
		testkit.Binary(o.t), "push", topic, "--command-config", o.kit.ConfigOf(testkit.Superuser), "--timeout", "1m", "--group", topic,
		"--to", endpoint.URL, "--quarantine", "none", "--instance-id", "one", "--backoff", "5ms", "--max-backoff", "100ms",
	}
	o.must(push.Exec(argv...))
	sent, stop := o.sendNumbers(topic)
	defer stop()
	app.await(o, 20)
	o.placement[topic][1] = o.anyReplicas(2)
	o.assign()
	o.strike(o.nodes[o.placement[topic][0][0]-1])
	app.await(o, sent.Load()+1)
	push.Kill()
	o.must(push.Exec(argv...))
	o.linger()
	stop()
	app.await(o, sent.Load())
	o.await("the commits of push", func(ctx context.Context) error {
		offsets, err := o.admin.FetchOffsets(ctx, topic)
		if sum := offsets[topic][0].At + offsets[topic][1].At; err != nil || sum != sent.Load() {
			return errors.Join(err, fmt.Errorf("%d of %d records are committed", sum, sent.Load()))
		}
		return nil
	})
	if code := push.Terminate(); code != 0 {
		o.t.Errorf("push has ended with exit code %d", code)
	}
	o.dropTopic(topic)
	return o.anyNode()
}

// dropTopic deletes a topic that only one step has used.
func (o *operator) dropTopic(topic string) {
	delete(o.placement, topic)
	o.await("the deletion of "+topic, func(ctx context.Context) error {
		_, refused := o.admin.DeleteTopic(ctx, topic)
		if all, err := o.partitions(ctx, o.nodes[0]); err != nil || all[topic] != nil {
			return errors.Join(err, refused, errors.New("it is still there"))
		}
		return nil
	})
}

// sendNumbers writes 0, 1, 2 and so on until stop is called. sent counts those that are acknowledged.
func (o *operator) sendNumbers(topic string) (sent *atomic.Int64, stop func()) {
	cl := o.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1), kgo.AlwaysRetryEOF(), kgo.ProducerLinger(0))
	var stopped atomic.Bool
	var sender sync.WaitGroup
	sent = new(atomic.Int64)
	sender.Go(func() {
		for n := int32(0); !stopped.Load(); n++ {
			r := &kgo.Record{Topic: topic, Partition: n % pushedKeys % 2, Key: fmt.Append(nil, n%pushedKeys), Value: fmt.Append(nil, n)}
			if err := cl.ProduceSync(o.t.Context(), r).FirstErr(); err != nil {
				o.violation("record %d for push: %v", n, err)
				return
			}
			sent.Add(1)
			time.Sleep(10 * time.Millisecond)
		}
	})
	return sent, sync.OnceFunc(func() {
		if stopped.Store(true); !o.t.Failed() { // otherwise the last record may never be acknowledged
			sender.Wait()
		}
		cl.Close()
		sender.Wait()
	})
}
