package server

import (
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// served reports whether a new connection gets an answer to ApiVersions.
func served(addr string) bool {
	c, err := net.Dial("tcp", addr)
	if err != nil {
		return false
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(10 * time.Second))
	_, _ = c.Write([]byte{0, 0, 0, 11, 0, 18, 0, 0, 0, 0, 0, 1, 0, 1, 'x'})
	n, _ := c.Read(make([]byte, 4))
	return n > 0
}

// TestSettingsChangeAtRunTime: new connection limits, and a new delay before a deleted
// partition's files are removed, apply at once and after a restart.
func TestSettingsChangeAtRunTime(t *testing.T) {
	dir := t.TempDir()
	n := startNode(t, dir)
	addr := n.out.find(t, `clients +(\S+)`)
	cl, err := kgo.NewClient(kgo.SeedBrokers(addr))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	adm := kadm.NewClient(cl)
	set := func(kv ...string) {
		t.Helper()
		var changes []kadm.AlterConfig
		for i := 0; i < len(kv); i += 2 {
			changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: kv[i], Value: &kv[i+1]})
		}
		r, err := adm.AlterBrokerConfigs(t.Context(), changes)
		if err != nil || r[0].Err != nil {
			t.Fatalf("%v: %v, %+v", kv, err, r)
		}
	}
	await := func(what string, ok func() bool) {
		t.Helper()
		for deadline := time.Now().Add(20 * time.Second); !ok(); time.Sleep(5 * time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatal(what)
			}
		}
	}

	set("log.segment.delete.delay.ms", "0")
	if _, err := adm.CreateTopic(t.Context(), 1, 1, nil, "gone"); err != nil {
		t.Fatal(err)
	}
	if _, err := adm.DeleteTopics(t.Context(), "gone"); err != nil {
		t.Fatal(err)
	}
	await("the files of a deleted topic stay", func() bool {
		left, err := filepath.Glob(filepath.Join(dir, "gone-0*"))
		return err == nil && len(left) == 0
	})

	set("max.connections.per.ip", "0", "max.connections.per.ip.overrides", "10.0.0.1:5")
	await("max.connections.per.ip=0 is not obeyed", func() bool { return !served(addr) })
	set("max.connections.per.ip.overrides", "127.0.0.1:20")
	await("max.connections.per.ip.overrides is not obeyed", func() bool { return served(addr) })
	set("max.connections.per.ip.overrides", "127.0.0.1:0,10.0.0.1:5")
	await("an override of 0 is not obeyed", func() bool { return !served(addr) })
	n.end(t)

	n = startNode(t, dir)
	defer n.end(t)
	if served(n.out.find(t, `clients +(\S+)`)) {
		t.Error("the limit is forgotten by a restart")
	}
}

// TestMaxConnectionsChangesAtRunTime: a client that waits at the limit is served once the
// limit is raised.
func TestMaxConnectionsChangesAtRunTime(t *testing.T) {
	n := startNode(t, t.TempDir(), "max.connections=1")
	defer n.end(t)
	addr, admin := n.out.find(t, `clients +(\S+)`), n.out.find(t, `admin +(http://[^/]+)`)
	first := testkit.Dial(t, addr)
	testkit.Do(first, kmsg.NewPtrApiVersionsRequest(), kmsg.NewPtrApiVersionsResponse())
	second := testkit.Dial(t, addr)
	waiting := second.Send(kmsg.NewPtrApiVersionsRequest())
	awaitSeries(t, admin, `tidemark_connections{listener="PLAINTEXT"} 1`)

	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker,
		Configs:      []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "max.connections", Value: kmsg.StringPtr("2")}},
	}}
	if r := testkit.Do(first, req, kmsg.NewPtrIncrementalAlterConfigsResponse()).Resources[0]; r.ErrorCode != 0 {
		t.Fatalf("the change is refused with error %d", r.ErrorCode)
	}
	awaitSeries(t, admin, `tidemark_connections{listener="PLAINTEXT"} 2`)
	testkit.Read(second, waiting, kmsg.NewPtrApiVersionsResponse())
}

// TestProducerExpirationChangesAtRunTime: a log that is open already gets the new value.
// The server looks for expired producers only every ten minutes, so the test does it.
func TestProducerExpirationChangesAtRunTime(t *testing.T) {
	s, out := serverOn(t, vfs.NewMem(), "/a"), newScreen()
	s.opts.Out = out
	if err := s.start(t.Context()); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = s.stop() }()
	cl, err := kgo.NewClient(kgo.SeedBrokers(out.find(t, `clients +(\S+)`)), kgo.AllowAutoTopicCreation(), kgo.UnknownTopicRetries(-1))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	l, _ := s.broker.logs.Get(types.TopicPartition{Topic: "t"})
	forgottenInTwoHours := func() bool { return l.Producers().RemoveExpired(time.Now().Add(2*time.Hour).UnixMilli()) > 0 }
	if forgottenInTwoHours() {
		t.Fatal("the producer is not kept for the default of a day")
	}
	oneHour := []kadm.AlterConfig{{Name: "producer.id.expiration.ms", Value: kmsg.StringPtr("3600000")}}
	if r, err := kadm.NewClient(cl).AlterBrokerConfigs(t.Context(), oneHour); err != nil || r[0].Err != nil {
		t.Fatalf("%v, %+v", err, r)
	}
	testkit.Until(t, "the setting to be in force", forgottenInTwoHours)
}
