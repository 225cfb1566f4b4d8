package registry

import (
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

var (
	schemaCount = flag.Int("schemas", 10_000, "how many schemas of 2 KB to register")
	turnLength  = flag.Duration("turn", time.Second, "how long one side of a ratio runs before the other has its turn")
)

const (
	turns       = 8
	httpClients = 4
	valueBytes  = 100 // small, so that the work for each record shows
)

func BenchmarkRegistry(b *testing.B) {
	s, url := testkit.StartServerWithRegistry(b, "")
	registry, err := sr.NewClient(sr.URLs(url), sr.HTTPClient(&http.Client{}))
	must(b, err)
	register := func(subject string, serial int) (sizeBytes int) {
		text := schemaOf(serial)
		_, err := registry.RegisterSchema(b.Context(), subject, sr.Schema{Schema: text}, -1, -1)
		must(b, err)
		return len(text)
	}
	size := register("checked-value", 0)
	before := residentBytes(b, s)
	for serial := 1; serial < *schemaCount; serial++ {
		size += register(fmt.Sprintf("topic-%d-value", serial), serial)
	}
	b.ReportMetric(float64(residentBytes(b, s)-before)/float64(size), "growth/schemas")

	b.ReportMetric(ratio(getting(b, url+"/schemas/ids/1"), getting(b, "http://"+s.Admin+"/healthz")), "id/healthz")

	cl := testkit.ClientOf(b, s.Bootstrap(), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(50_000))
	testkit.CreateTopic(b, cl, "checked", 1, "confluent.value.schema.validation=true")
	testkit.CreateTopic(b, cl, "unchecked", 1)
	if cl.ProduceSync(b.Context(), &kgo.Record{Topic: "checked", Value: []byte("text")}).FirstErr() == nil {
		b.Fatal("the topic does not check ids")
	}
	b.ReportMetric(ratio(producing(b, cl, "checked"), producing(b, cl, "unchecked")), "checked/unchecked")
	b.ReportMetric(0, "ns/op")
}

func must(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

// schemaOf returns an Avro record of about 2 KB.
func schemaOf(serial int) string {
	var fields []string
	for i := range 33 {
		fields = append(fields, fmt.Sprintf(`{"name":"field_%02d","type":["null","string"],"default":null}`, i))
	}
	return fmt.Sprintf(`{"type":"record","name":"Record%d","fields":[%s]}`, serial, strings.Join(fields, ","))
}

// residentBytes returns the server's memory without the files that it has mapped. It has all garbage in it.
func residentBytes(b *testing.B, s *testkit.Server) int {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.Pid()))
	must(b, err)
	_, rest, _ := strings.Cut(string(status), "RssAnon:")
	var kib int
	_, err = fmt.Sscan(rest, &kib)
	must(b, err)
	return kib << 10
}

// work runs until a time, and returns how much it has done.
type work func(until time.Time) int64

// ratio returns the rate of one work against that of another. They take turns, so that a change of the machine's
// speed hits both.
func ratio(measured, base work) float64 {
	var done, seconds [2]float64
	for turn := range turns {
		for _, side := range []int{turn % 2, 1 - turn%2} {
			began := time.Now()
			done[side] += float64([]work{measured, base}[side](began.Add(*turnLength)))
			seconds[side] += time.Since(began).Seconds()
		}
	}
	return done[0] / seconds[0] / (done[1] / seconds[1])
}

func getting(b *testing.B, url string) work {
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: httpClients}}
	return func(until time.Time) int64 {
		var done atomic.Int64
		var all sync.WaitGroup
		for range httpClients {
			all.Go(func() {
				for time.Now().Before(until) {
					resp, err := client.Get(url)
					if err != nil || resp.StatusCode != http.StatusOK {
						b.Errorf("%s: %v, %v", url, resp, err)
						return
					}
					_, _ = io.Copy(io.Discard, resp.Body)
					resp.Body.Close()
					done.Add(1)
				}
			})
		}
		all.Wait()
		return done.Load()
	}
}

func producing(b *testing.B, cl *kgo.Client, topic string) work {
	value := make([]byte, valueBytes)
	value[4] = 1 // the id
	acknowledged := func(_ *kgo.Record, err error) {
		if err != nil {
			b.Error(err)
		}
	}
	return func(until time.Time) (done int64) {
		for ; done%1000 != 0 || time.Now().Before(until); done++ {
			cl.Produce(b.Context(), &kgo.Record{Topic: topic, Value: value}, acknowledged)
		}
		must(b, cl.Flush(b.Context()))
		return done
	}
}
