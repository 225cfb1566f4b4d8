package suite

import (
	"errors"
	"fmt"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/production"
	"github.com/tidemark-io/tidemark/bench/internal/report"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// productionMeasure is the load of one cell on one system, once, with a topic and a group of its own.
type productionMeasure struct {
	row        *productionRow
	cluster    securedCluster
	cell       cell
	topic      load.Topic
	long       time.Duration
	schedule   production.Schedule
	isProfiled bool

	// run sets these. The usages are those at both ends of the counted bursts.
	before, after usage
	delays        production.Delays
}

// usage is what the processes have used so far.
type usage struct{ brokerSeconds, clientSeconds, brokerMiB float64 }

func (p *productionRow) newMeasure(cluster securedCluster, c cell, long time.Duration) *productionMeasure {
	return &productionMeasure{
		row: p, cluster: cluster, cell: c, long: long,
		topic:    load.Topic{Name: p.topic(), Partitions: production.Partitions},
		schedule: production.NewSchedule(p.eventBytes, c.batchKiB<<10, c.eventsPerSecond, long),
	}
}

// job adds settings to those of the login. Both libraries know them by the same names.
func (m *productionMeasure) job(settings ...string) peer.Job {
	login := m.cluster.scene.User.Librdkafka()
	if m.cell.library == peer.Java {
		login = m.cluster.scene.User.Properties()
	}
	return peer.Job{
		Topic: m.topic.Name, Partitions: m.topic.Partitions, Settings: append(login, settings...),
		BurstEvents: m.schedule.BurstEvents, Bursts: m.schedule.Bursts(), Interval: m.schedule.Interval,
	}
}

// run creates the topic, and returns when the consumer has had every event and has left its group.
func (m *productionMeasure) run() error {
	if err := m.cluster.scene.Create(m.topic); err != nil {
		return err
	}
	m.row.producer.Begin(m.job("enable.idempotence=true", "compression.type="+m.cell.codec.String(),
		fmt.Sprint("batch.size=", m.cell.batchKiB<<10), fmt.Sprint("linger.ms=", m.cell.lingerMs)))
	m.row.consumer.Begin(m.job("group.id="+m.topic.Name, "auto.offset.reset=earliest"))
	if err := m.awaitClients(); err != nil {
		return err
	}
	m.row.settle()
	if err := m.follow(); err != nil {
		return err
	}
	return m.awaitClients()
}

func (m *productionMeasure) awaitClients() error {
	if _, err := m.row.producer.Answer(); err != nil {
		return err
	}
	_, err := m.row.consumer.Answer()
	return err
}

// follow starts the schedule, and notes the usage and the delays of its counted bursts.
func (m *productionMeasure) follow() error {
	startNs, err := m.row.producer.StartClock()
	if err != nil {
		return err
	}
	time.Sleep(time.Duration(m.schedule.Lead) * m.schedule.Interval)
	if m.isProfiled {
		for i, node := range m.cluster.Cluster {
			defer m.row.profileFor(node, fmt.Sprintf("%s %s node %d", report.Production, m.cell.name(), i+1), m.long)()
		}
	}
	if m.before, err = m.usage(); err != nil {
		return err
	}
	arrivalsNs, err := m.row.consumer.Answer()
	if err != nil {
		m.row.producer.Stop()
		return fmt.Errorf("%w; the producer has said: %q", err, m.row.producer.Said())
	}
	if m.after, err = m.usage(); err != nil {
		return err
	}
	m.delays, err = m.schedule.Delays(startNs, arrivalsNs)
	return err
}

func (m *productionMeasure) usage() (usage, error) {
	brokers, err1 := m.cluster.CPUSeconds()
	producer, err2 := peer.CPUSeconds(m.row.producer.PID())
	consumer, err3 := peer.CPUSeconds(m.row.consumer.PID())
	memory, err4 := m.cluster.RSSMiB()
	return usage{brokerSeconds: brokers, clientSeconds: producer + consumer, brokerMiB: memory}, errors.Join(err1, err2, err3, err4)
}

func (m *productionMeasure) removeTopic() error {
	if err := m.cluster.scene.Delete(m.topic); err != nil {
		return err
	}
	awaitRemoval(m.cluster.Cluster, m.topic.Partitions, m.topic.Name)
	return nil
}

// gigabytes returns the size of the keys and values of some bursts.
func (m *productionMeasure) gigabytes(bursts int) float64 {
	return float64(bursts*m.schedule.BurstEvents) * m.row.eventBytes / 1e9
}

func (m *productionMeasure) cpuPerGB() float64 {
	return (m.after.brokerSeconds - m.before.brokerSeconds) / m.gigabytes(m.schedule.Counted)
}

// runAndAdd runs the load, and records its figures unless it is void. It may then give the batches to the floor.
func (m *productionMeasure) runAndAdd(withFloor bool) error {
	if err := m.run(); err != nil {
		return err
	}
	batches, err := m.cluster.scene.Batches(m.topic)
	if err != nil {
		return err
	}
	if err := errors.Join(m.schedule.CheckStored(batches, m.cell.codec), m.checkCommitted(), m.delays.CheckRate()); err != nil {
		return err
	}
	m.add(batches)
	if !withFloor {
		return nil
	}
	work, err := production.Floor(m.row.o.Dir, batches)
	if err != nil {
		return fmt.Errorf("%s: %w", peer.Floor, err)
	}
	s := report.Series{Row: report.Production, Case: m.cell.name(), System: peer.Floor}
	m.row.addLess(s, report.ProductionCPU, "s/GB", work.CPU.Seconds()/m.gigabytes(m.schedule.Bursts()))
	return nil
}

func (m *productionMeasure) checkCommitted() error {
	committed, err := m.cluster.scene.Committed(m.topic.Name)
	if err == nil && committed != int64(m.schedule.Events()) {
		return fmt.Errorf("the group has committed %d of %d events", committed, m.schedule.Events())
	}
	return err
}

func (m *productionMeasure) add(batches []record.Batch) {
	r := m.row.Run
	s := report.Series{Row: report.Production, Case: m.cell.name(), System: m.cluster.Name()}
	r.addLess(s, report.ProductionCPU, "s/GB", m.cpuPerGB())
	r.addLess(s, "p50", "ms", m.delays.Percentile(50).Seconds()*1e3)
	r.addLess(s, "p99", "ms", m.delays.Percentile(99).Seconds()*1e3)
	r.addLess(s, report.ProductionMemory, "MiB", m.after.brokerMiB)

	storedBytes := 0
	for _, b := range batches {
		storedBytes += len(b)
	}
	seconds := float64(m.schedule.Counted) * m.schedule.Interval.Seconds()
	addCondition := func(metric, unit string, value float64) {
		s.Metric, s.Unit = metric, unit
		r.add(s, value)
	}
	addCondition("rate", "MB/s", m.gigabytes(m.schedule.Counted)*1e3/seconds)
	addCondition("keys and values of a batch", "KiB", m.gigabytes(m.schedule.Bursts())*1e9/float64(len(batches))/1024)
	addCondition("a stored batch", "KiB", float64(storedBytes)/float64(len(batches))/1024)
	addCondition("CPU of the clients", "cores", (m.after.clientSeconds-m.before.clientSeconds)/seconds)
}
