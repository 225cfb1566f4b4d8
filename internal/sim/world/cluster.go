package world

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/sim/promise"
)

const (
	clientPort     = 9092
	controllerPort = 9093
	clusterID      = "c2ltdWxhdGVkLWNsdXN0ZQ"
)

// commonSettings make everything small and quick, so that half a minute sees what takes a real cluster days.
const commonSettings = `controller.listener.names=CONTROLLER
admin.listener=none
schema.registry.listener=none
auto.create.topics.enable=false
auto.leader.rebalance.enable=false
offsets.topic.num.partitions=1
transaction.state.log.num.partitions=1
share.coordinator.state.topic.num.partitions=1
transaction.abort.timed.out.transaction.cleanup.interval.ms=1000
group.initial.rebalance.delay.ms=0
group.consumer.min.session.timeout.ms=6000
group.consumer.session.timeout.ms=6000
group.consumer.min.heartbeat.interval.ms=1000
group.consumer.heartbeat.interval.ms=1000
broker.session.timeout.ms=3000
broker.heartbeat.interval.ms=500
replica.socket.timeout.ms=4000
log.index.size.max.bytes=1024
log.index.interval.bytes=512
log.cleaner.backoff.ms=200
log.cleaner.dedupe.buffer.size=1100000
log.retention.check.interval.ms=500
log.retention.hours=1
log.dir.reserve.bytes=0
metadata.log.max.record.bytes.between.snapshots=10000
metadata.max.retention.bytes=100000
remote.log.storage.url=file:///bucket
remote.log.slice.bytes=4096
remote.log.upload.interval.ms=700
remote.log.manager.task.interval.ms=200
remote.log.delete.delay.ms=3000`

// addNodes adds one node, or three to five brokers. Three or five of those are controllers too, or three further nodes are.
func (w *world) addNodes() {
	size := choose(w, "nodes", 3, 3, 3, 4, 4, 5)
	if w.has("single-node", 20) {
		size = 1
	}
	voters := int32(3)
	if size == 5 {
		voters = choose[int32](w, "voters", 3, 5)
	}
	areSeparate := size > 1 && size < 5 && w.has("separate-controllers", 30)
	for i := range int32(size) {
		w.nodes = append(w.nodes, w.addNode(true, i < voters && !areSeparate))
	}
	for areSeparate && len(w.controllers) < int(voters) {
		w.controllers = append(w.controllers, w.addNode(false, true))
	}
}

func (w *world) addNode(isBroker, isController bool) *node {
	id := int32(len(w.machines) + 1)
	n := &node{w: w, id: id, host: w.NewHost(byte(10*w.generation) + byte(id)), isBroker: isBroker, isController: isController}
	w.machines = append(w.machines, n)
	return n
}

// voters returns the nodes with the role of a controller.
func (w *world) voters() []*node {
	return slices.DeleteFunc(slices.Clone(w.machines), func(n *node) bool { return !n.isController })
}

// controllersServe returns nil if each node that is no broker has caught up since its start.
func (w *world) controllersServe() error {
	for _, n := range w.controllers {
		if inside, ok := n.inside(); !ok || !n.isServing || inside.Image() == nil || inside.Image().Offset <= n.startedAtOffset {
			return fmt.Errorf("controller %d has not caught up", n.id)
		}
	}
	return nil
}

const securedPercent = 25

func (w *world) configureCluster() {
	w.addNodes()
	if w.hasInAnyTheme("secured", securedPercent) {
		w.secure()
	}
	for _, n := range w.machines {
		n.prepare(slices.Concat(w.clusterSettings(), w.tinyLimits(), w.workloadSettings(n), w.backupSettings(n), w.rackSettings(n)))
	}
}

func (w *world) startCluster() {
	w.configureCluster()
	for _, n := range w.machines {
		n.start()
	}
	w.connectOperator()
}

func (w *world) connectOperator() {
	w.operator = w.client()
	w.admin = kadm.NewClient(w.operator)
}

func (w *world) clusterSettings() []string {
	var voters []string
	for _, n := range w.voters() {
		voters = append(voters, fmt.Sprintf("%d@%s", n.id, n.address(controllerPort)))
	}
	replicas := min(3, len(w.nodes))
	inSync := min(2, replicas)
	return append(strings.Split(commonSettings, "\n"),
		"controller.quorum.voters="+strings.Join(voters, ","),
		fmt.Sprint("default.replication.factor=", replicas),
		fmt.Sprint("offsets.topic.replication.factor=", replicas),
		fmt.Sprint("transaction.state.log.replication.factor=", replicas),
		fmt.Sprint("share.coordinator.state.topic.replication.factor=", replicas),
		fmt.Sprint("min.insync.replicas=", inSync),
		fmt.Sprint("transaction.state.log.min.isr=", inSync),
		fmt.Sprint("share.coordinator.state.topic.min.isr=", inSync),
		fmt.Sprint("log.journal.bytes=", choose(w, "journal-bytes", 0, 256<<10)),
		fmt.Sprint("replica.lag.time.max.ms=", w.lagTimeMs()),
		fmt.Sprint("replica.fetch.max.bytes=", w.fetchBytes()),
		fmt.Sprint("replica.fetch.backoff.ms=", choose(w, "replica-backoff-ms", 100, 1000)),
		fmt.Sprint("replica.high.watermark.checkpoint.interval.ms=", choose(w, "watermark-checkpoint-ms", 300, 5000)),
		fmt.Sprint("replication.move.rate=", w.moveRate()),
		fmt.Sprint("broker.replace.after.ms=", w.replaceAfterMs()),
		fmt.Sprint("log.segment.delete.delay.ms=", w.deleteDelayMs()),
		fmt.Sprint("log.scrub.interval.ms=", w.scrubIntervalMs()),
	)
}

// scrubIntervalMs is longer than a run in most of them.
func (w *world) scrubIntervalMs() int {
	if w.has("scrub", 15) {
		return 5000
	}
	return 3_600_000
}

// moveRate is the limit for new replicas in bytes a second, or 0.
func (w *world) moveRate() int { return choose(w, "move-rate", 4000, 0) }

func (w *world) node(id int32) *node { return w.machines[id-1] }

func (w *world) bootstrap() []string {
	var addresses []string
	for _, n := range w.nodes {
		addresses = append(addresses, n.address(clientPort))
	}
	return addresses
}

// client returns a franz-go client of the calling process, which retries for ever.
func (w *world) client(options ...kgo.Opt) *kgo.Client {
	return w.clientOf(w.bootstrap(), slices.Concat(options, w.login())...)
}

// clientAt returns a client whose seed broker is one listener. It reaches a node that the metadata does not list.
func (w *world) clientAt(address string) *kgo.Client {
	return w.clientOf([]string{address}, w.login()...)
}

func (w *world) login() []kgo.Opt {
	if w.security == nil {
		return nil
	}
	return w.security.options(workloadLogin())
}

func (w *world) clientOf(bootstrap []string, options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(slices.Concat([]kgo.Opt{
		kgo.SeedBrokers(bootstrap...),
		kgo.AlwaysRetryEOF(),
		kgo.DisableClientMetrics(),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerLinger(0),
		kgo.ProducerBatchMaxBytes(1000),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.UnknownTopicRetries(-1),
		kgo.MetadataMinAge(200 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 200 * time.Millisecond }),
		kgo.DialTimeout(time.Second),
		kgo.ProduceRequestTimeout(2 * time.Second),
		kgo.RequestTimeoutOverhead(time.Second),
		kgo.FetchMaxWait(time.Second),
	}, options)...)
	if err != nil {
		w.fail(promise.Simulator, "a client: %v", err)
	}
	return client
}
