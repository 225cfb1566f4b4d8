package frameworks

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

const workerProperties = `listeners=%s
exactly.once.source.support=%s
group.id=connect
key.converter=org.apache.kafka.connect.storage.StringConverter
value.converter=org.apache.kafka.connect.storage.StringConverter
config.storage.topic=connect-configs
config.storage.replication.factor=-1
offset.storage.topic=connect-offsets
offset.storage.replication.factor=-1
offset.storage.partitions=2
status.storage.topic=connect-status
status.storage.replication.factor=-1
status.storage.partitions=2
offset.flush.interval.ms=1000
plugin.discovery=service_load
scheduled.rebalance.max.delay.ms=0
consumer.isolation.level=read_committed
consumer.session.timeout.ms=10000
`

func TestConnectSourceWritesExactlyOnce(t *testing.T) {
	t.Parallel()
	c := newSecuredNode(t)
	n := c.copyFile("enabled")
	t.Logf("checked: %s", c.read("lines").check(n))
}

func TestConnectCopiesAtLeastOnce(t *testing.T) {
	needSoak(t)
	t.Parallel()
	t.Logf("checked: the sink has all %d lines", newSecuredNode(t).copyFile("disabled"))
}

// copyFile lets a distributed worker copy a growing file through the topic "lines" into another
// file, and returns the number of lines. The sink may repeat lines after a kill.
func (c *cluster) copyFile(exactlyOnce string) (lines int) {
	c.CreateTopic("lines", 3)
	source, err := os.Create(filepath.Join(c.t.TempDir(), "source"))
	c.must(err)
	defer source.Close()
	sink := testkit.WriteFile(c.t, "sink", nil)
	stop := c.feed(0, func(number string) { fmt.Fprintln(source, number) })

	url := fmt.Sprintf("http://127.0.0.1:%d", testkit.FreePort(c.t))
	settings := []string{fmt.Sprintf(workerProperties, url, exactlyOnce)}
	for _, s := range c.Login(appUser).Properties() {
		settings = append(settings, s, "producer."+s, "consumer."+s, "admin."+s)
	}
	c.allowConnect(exactlyOnce == "enabled")
	worker := c.java(nil, "connect-distributed", testkit.WriteProperties(c.t, settings...))
	c.put(url+"/connectors/source/config", map[string]string{
		"connector.class": "FileStreamSource", "file": source.Name(), "topic": "lines",
		"transaction.boundary": "interval", "transaction.boundary.interval.ms": "2500", // so that a kill finds one open
	})
	c.put(url+"/connectors/sink/config", map[string]string{"connector.class": "FileStreamSink", "file": sink, "topics": "lines"})

	worker.killInTurn(func() {
		written := len(c.readLines(source.Name()))
		c.await("a new line in the sink", func(context.Context) error {
			if got := len(c.readLines(sink)); got <= written {
				return fmt.Errorf("it has %d lines, and the source had %d", got, written)
			}
			return nil
		})
		if exactlyOnce == "enabled" {
			c.awaitOpenTransaction("lines")
		}
	})
	lines = stop()
	c.await("all lines in the sink", func(context.Context) error { return c.readLines(sink).hasAll(lines) })
	worker.kill()
	return lines
}

// allowConnect gives the worker and its two connectors what "ACL requirements" in Kafka's guide to
// Connect lists for them, and no more.
func (c *cluster) allowConnect(exactlyOnce bool) {
	acls := slices.Concat(
		testkit.ACLs(appUser, kmsg.ACLResourceTypeGroup, "connect", kadm.OpRead),
		testkit.ACLs(appUser, kmsg.ACLResourceTypeGroup, "connect-sink", kadm.OpRead),
		testkit.ACLs(appUser, kmsg.ACLResourceTypeTopic, "lines", kadm.OpWrite, kadm.OpRead),
	)
	for _, topic := range []string{"connect-configs", "connect-offsets", "connect-status"} {
		acls = append(acls, testkit.ACLs(appUser, kmsg.ACLResourceTypeTopic, topic, kadm.OpRead, kadm.OpWrite, kadm.OpCreate)...)
	}
	if exactlyOnce {
		for _, id := range []string{"connect-cluster-connect", "connect-source-0"} {
			acls = append(acls, testkit.ACLs(appUser, kmsg.ACLResourceTypeTransactionalId, id, kadm.OpWrite, kadm.OpDescribe)...)
		}
	}
	c.Grant(acls...)
}

func (c *cluster) readLines(path string) tally {
	text, err := os.ReadFile(path)
	c.must(err)
	seen := tally{}
	for line := range strings.FieldsSeq(string(text)) {
		seen[line]++
	}
	return seen
}

func (c *cluster) put(url string, config map[string]string) {
	body, err := json.Marshal(config)
	c.must(err)
	c.await(url, func(ctx context.Context) error {
		req, err := http.NewRequestWithContext(ctx, http.MethodPut, url, bytes.NewReader(body))
		c.must(err)
		req.Header.Set("Content-Type", "application/json")
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if answer, _ := io.ReadAll(resp.Body); resp.StatusCode >= http.StatusMultipleChoices {
			return fmt.Errorf("%s: %s", resp.Status, answer)
		}
		return nil
	})
}
