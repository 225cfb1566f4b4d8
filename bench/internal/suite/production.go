package suite

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/production"
	"github.com/tidemark-io/tidemark/bench/internal/report"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

const (
	productionTime = 10 * time.Second
	// productionWarmTime is how long Apache Kafka gets the first load of a library at least. At a fixed rate, its code
	// takes minutes to be called often enough for the compiler.
	productionWarmTime = 5 * time.Minute
	distinctEvents     = 20_000
)

// cell is a case of the row production.
type cell struct {
	library                             string
	codec                               record.Codec
	batchKiB, lingerMs, eventsPerSecond int
}

func (c cell) name() string { return report.ProductionCase(c.library, c.codec.String(), c.batchKiB) }

// productionCells returns the cells that have part in their names.
func productionCells(part string) (cells []cell) {
	for _, library := range []string{peer.Librdkafka, peer.Java} {
		for _, codec := range []record.Codec{record.LZ4, record.Zstd} {
			cells = append(cells,
				cell{library: library, codec: codec, batchKiB: 16, lingerMs: 5, eventsPerSecond: 5000},
				cell{library: library, codec: codec, batchKiB: 256, lingerMs: 10, eventsPerSecond: 40_000},
			)
		}
	}
	return slices.DeleteFunc(cells, func(c cell) bool { return !strings.Contains(c.name(), part) })
}

// securedCluster is a system of the row production.
type securedCluster struct {
	peer.Cluster
	scene load.Secured
}

// productionRow is what the cells share.
type productionRow struct {
	*Run
	clusters   []securedCluster
	eventsFile string
	eventBytes float64
	// The producer and the consumer of library run, unless that is empty.
	library            string
	producer, consumer *peer.Client
}

// production measures what real clients cost a secured cluster, at a fixed rate.
func (r *Run) production() error {
	cells := productionCells(r.o.Case)
	if len(cells) == 0 {
		r.Out.Absent[report.Production] = fmt.Sprintf("none of its cases has %q in its name", r.o.Case)
		return nil
	}
	r.down()
	defer r.down()
	p := &productionRow{Run: r, eventsFile: filepath.Join(r.o.Dir, "events.txt")}
	defer p.stopClients()
	if err := p.start(); err != nil {
		return err
	}
	rowEnd := r.rowEnd
	for i, c := range cells {
		if r.over(report.Production + ", " + c.name()) {
			continue
		}
		c.eventsPerSecond = cmp.Or(r.o.EventRate, c.eventsPerSecond)
		r.rowEnd = time.Now().Add(time.Until(rowEnd) / time.Duration(len(cells)-i))
		if err := p.measureCell(c); err != nil {
			p.stopClients() // they may be in the middle of a job
			p.void(c, err)
		}
	}
	return nil
}

func (p *productionRow) start() error {
	events := production.NewEvents(distinctEvents)
	p.eventBytes = events.MeanBytes
	if err := os.WriteFile(p.eventsFile, events.Lines, 0o644); err != nil {
		return err
	}
	p.Out.Settings["Each broker of the row production"] = peer.SecuredSettings
	for _, single := range p.brokers {
		c, err := p.startCluster(single)
		if err != nil {
			return fmt.Errorf("start of %s: %w", single.Name(), err)
		}
		p.clusters = append(p.clusters, c)
	}
	return nil
}

// startCluster starts three secured nodes of the same system as single. They end with down.
func (p *productionRow) startCluster(single peer.Peer) (c securedCluster, err error) {
	if c.Cluster, err = peer.NewSecuredCluster(single); err != nil {
		return c, err
	}
	p.running = append(p.running, c.Cluster...)
	if err := c.Start(); err != nil {
		return c, err
	}
	if c.scene.Admin, c.scene.User, err = c.Logins(); err != nil {
		return c, err
	}
	return c, c.scene.Allow(topicPrefix)
}

func (p *productionRow) startClients(library string, argv []string) (err error) {
	p.stopClients()
	if p.producer, err = peer.StartClient(argv, "produce", p.eventsFile); err != nil {
		return err
	}
	if p.consumer, err = peer.StartClient(argv, "consume", p.eventsFile); err != nil {
		p.producer.Stop()
		return err
	}
	p.library = library
	return nil
}

func (p *productionRow) stopClients() {
	if p.library != "" {
		p.producer.Stop()
		p.consumer.Stop()
	}
	p.library = ""
}

// void takes back all figures of a cell. Leaving out only the round or the system that failed would flatter the rest.
func (p *productionRow) void(c cell, why error) {
	p.record(func() {
		p.Out.Series = slices.DeleteFunc(slices.Clone(p.Out.Series), func(s *report.Series) bool {
			return s.Row == report.Production && s.Case == c.name()
		})
	})
	p.fail(fmt.Sprintf("%s, %s, is void", report.Production, c.name()), why)
}

// measureCell warms all systems with the load of a cell, and measures them in turn.
func (p *productionRow) measureCell(c cell) error {
	var jvmTime time.Duration
	if p.library != c.library {
		argv, version, err := peer.ClientCommand(p.o.Root, c.library, "Events")
		if err != nil {
			p.Out.Absent[report.Production+" with "+c.library] = err.Error()
			return nil
		}
		p.Out.Versions["Clients of production, "+c.library] = version
		if err := p.startClients(c.library, argv); err != nil {
			return err
		}
		jvmTime = productionWarmTime
	}
	cheapest := map[string]float64{}
	for _, cluster := range p.clusters {
		var err error
		if cheapest[cluster.Name()], err = p.warmCell(cluster, c, jvmTime); err != nil {
			return fmt.Errorf("warm-up of %s: %w", cluster.Name(), err)
		}
	}
	if err := p.measureRounds(c); err != nil {
		return err
	}
	kafka := p.Out.Find(report.Production, c.name(), report.ProductionCPU, peer.Kafka)
	if kafka == nil || p.o.Quick {
		return nil
	}
	if err := production.CheckWarm(cheapest[peer.Kafka], report.Median(kafka.Values)); err != nil {
		return fmt.Errorf("%s: %w", peer.Kafka, err)
	}
	return nil
}

// warmCell gives a system the load until it gets no cheaper, and returns the least CPU time that a GB has taken.
func (p *productionRow) warmCell(cluster securedCluster, c cell, jvmTime time.Duration) (cheapest float64, err error) {
	long := p.length(productionTime)
	if cluster.Name() == peer.Kafka && !p.o.Quick {
		long *= 2
	}
	cheapest = math.Inf(1)
	err = p.untilWarm(cluster.Cluster[0], jvmTime, func() (float64, error) {
		m := p.newMeasure(cluster, c, long)
		err := m.run()
		if err = errors.Join(err, m.removeTopic()); err != nil {
			return 0, err
		}
		p.logf("%s, %s: warming %s, %s s/GB", report.Production, c.name(), cluster.Name(), report.Figure(m.cpuPerGB()))
		cheapest = min(cheapest, m.cpuPerGB())
		return 1 / m.cpuPerGB(), nil
	})
	return cheapest, err
}

// measureRounds has as many rounds as a median needs, even if the time is short: the warm-up took longer than they do.
func (p *productionRow) measureRounds(c cell) error {
	what := report.Production + ", " + c.name()
	for round := range p.o.Pairs {
		if round >= report.LeastRounds && time.Now().After(p.rowEnd) {
			p.leaveOut(fmt.Sprintf("%s, rounds %d to %d", what, round+1, p.o.Pairs))
			break
		}
		for i, cluster := range p.clusters {
			m := p.newMeasure(cluster, c, p.length(productionTime))
			m.isProfiled = true
			err := m.runAndAdd(i == 0)
			if err = errors.Join(err, m.removeTopic()); err != nil {
				return fmt.Errorf("%s: %w", cluster.Name(), err)
			}
		}
	}
	return nil
}
