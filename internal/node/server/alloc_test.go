package server

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"net"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// TestProduceAllocations counts the heap allocations of a produce request in a whole
// server, from the socket to the response. More records must not cost more allocations,
// and a request may cost ten at most. The test's client allocates nothing.
func TestProduceAllocations(t *testing.T) {
	testkit.WithoutRace(t, "it counts allocations")
	for _, durability := range []string{"replicated", "strict"} {
		t.Run(durability, func(t *testing.T) {
			n := startNode(t, t.TempDir(), "durability="+durability)
			defer n.end(t)
			addr := n.out.find(t, `clients +(\S+)`)
			oneTopic(t, addr)
			c, err := net.Dial("tcp", addr)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			few, many := produceAllocs(t, c, 10), produceAllocs(t, c, 600)
			t.Logf("%.1f allocations a request with 10 records, %.1f with 600", few, many)
			if raceEnabled {
				return // the race detector allocates too, so "make integration" runs this test without it
			}
			if few > 10 || many > 10 {
				t.Errorf("%.1f and %.1f allocations a request, 10 are allowed", few, many)
			}
			if many-few > 1 {
				t.Errorf("590 more records cost %.1f more allocations", many-few)
			}
		})
	}
}

// TestProduceAllocationsWithACLs: neither Produce nor Fetch allocates more when 100,000 ACLs decide.
func TestProduceAllocationsWithACLs(t *testing.T) {
	testkit.WithoutRace(t, "it counts allocations")
	if raceEnabled {
		return // see above
	}
	measure := func(entries int, set ...string) (produce, fetch float64) {
		n := startNode(t, t.TempDir(), append(set, "durability=replicated")...)
		defer n.end(t)
		addr := n.out.find(t, `clients +(\S+)`)
		oneTopic(t, addr)
		c := testkit.Dial(t, addr)
		for first := 0; first < entries; first += 10_000 {
			req := &kmsg.CreateACLsRequest{Version: 3}
			for i := first; i < first+10_000; i++ {
				req.Creations = append(req.Creations, testkit.ACLs(fmt.Sprint("user-", i%1000), kmsg.ACLResourceTypeTopic, fmt.Sprint("t-", i), kadm.OpRead)...)
			}
			req.Creations[0] = testkit.ACLs("ANONYMOUS", kmsg.ACLResourceTypeTopic, "t*", kadm.OpAll)[0]
			if r := testkit.Do(c, req, &kmsg.CreateACLsResponse{}).Results[0]; r.ErrorCode != 0 {
				t.Fatalf("%+v", r)
			}
		}
		req, resp := kmsg.NewPtrFetchRequest(), &kmsg.FetchResponse{Version: 12}
		req.Version, req.Topics = 12, []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{kmsg.NewFetchRequestTopicPartition()}}}
		_ = c.C.SetDeadline(time.Time{})
		produce, fetch = produceAllocs(t, c.C, 10), requestAllocs(t, c.C, req, resp)
		if p := resp.Topics[0].Partitions[0]; p.ErrorCode != 0 || len(p.RecordBatches) == 0 {
			t.Fatalf("%+v", p)
		}
		return produce, fetch
	}
	produce, fetch := measure(0)
	// The node and the client are both ANONYMOUS. The cluster has no ACL, and the topic gets one.
	guardedProduce, guardedFetch := measure(100_000, "authorizer.class.name="+config.StandardAuthorizer, "allow.everyone.if.no.acl.found=true")
	if guardedProduce > produce || guardedFetch > fetch {
		t.Errorf("with ACLs Produce allocates %.0f times instead of %.0f, and Fetch %.0f instead of %.0f", guardedProduce, produce, guardedFetch, fetch)
	}
}

func oneTopic(t *testing.T, addr string) {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(addr))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	if _, err := kadm.NewClient(cl).CreateTopic(ctx, 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
}

// produceAllocs sends a batch with that many records repeatedly. Timers and checkpoints
// of the server allocate too, so it returns the lowest result of several tries.
func produceAllocs(t *testing.T, c net.Conn, records int) float64 {
	t.Helper()
	b := record.NewBuilder(record.BuilderOptions{LeaderEpoch: record.NoLeaderEpoch})
	for range records {
		b.Append(time.Now().UnixMilli(), nil, make([]byte, 100))
	}
	batch, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	req := kmsg.NewPtrProduceRequest()
	req.SetVersion(9)
	req.Acks, req.TimeoutMillis = -1, 10_000
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}
	resp := &kmsg.ProduceResponse{Version: 9}
	n := requestAllocs(t, c, req, resp)
	if resp.Topics[0].Partitions[0].ErrorCode != 0 {
		t.Fatalf("%+v", resp)
	}
	return n
}

// requestAllocs sends a request of a flexible version repeatedly, and reads one of the answers into resp.
func requestAllocs(t *testing.T, c net.Conn, req kmsg.Request, resp kmsg.Response) float64 {
	t.Helper()
	frame := kmsg.NewRequestFormatter(kmsg.FormatterClientID("allocations")).AppendRequest(nil, req, 1)
	answer := make([]byte, 4096)
	once := func() {
		if _, err := c.Write(frame); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadFull(c, answer[:4]); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadFull(c, answer[:binary.BigEndian.Uint32(answer)]); err != nil {
			t.Fatal(err)
		}
	}
	for range 50 {
		once()
	}
	if err := resp.ReadFrom(answer[5:]); err != nil {
		t.Fatalf("%+v, %v", resp, err)
	}
	least := allocsOf(once)
	for range 2 {
		least = min(least, allocsOf(once))
	}
	return least
}

// idleAllocsPerSecond is well above what the timers of a node allocate.
const idleAllocsPerSecond = 2000

// allocsOf is like testing.AllocsPerRun, which counts the whole process and so grows with the time that a loaded
// machine takes. What every call allocates shows in the median, which timers do not move. What only some calls
// allocate shows in the mean, less an allowance for the time.
func allocsOf(call func()) float64 {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	const calls = 500
	counts := make([]uint64, calls)
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	began, first := time.Now(), stats.Mallocs
	for i := range counts {
		before := stats.Mallocs
		call()
		runtime.ReadMemStats(&stats)
		counts[i] = stats.Mallocs - before
	}
	mean := (float64(stats.Mallocs-first) - idleAllocsPerSecond*time.Since(began).Seconds()) / calls
	slices.Sort(counts)
	return max(float64(counts[calls/2]), math.Round(mean))
}
