package suite

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/report"
)

const (
	featureTime = 5 * time.Second
	// newPartitions is the size of each topic of the case report.NewPartitions.
	newPartitions = 300
	// createTurns is how many such topics warm a system. All get the same number, because they keep them: ext4 creates
	// files slowly after many were deleted.
	createTurns = 8
)

// feature is a case of the row features, and a job of bench/clients/Features.java.
type feature struct {
	name, kind string
	clients    int
	backlog    backlog // of a share group
	settings   []string
	// jvmTime is how long Apache Kafka is warmed at least. The first case of a kind warms the code of the next.
	jvmTime time.Duration
}

var featureCases = []feature{
	{name: report.ManyTransactions, kind: "transact", clients: 16, jvmTime: 3 * jvmWarmTime},
	{name: report.SerialTransactions, kind: "transact", clients: 1},
	{
		name: report.SharedSingly, kind: "share", clients: 4, backlog: backlog{30_000, 100}, jvmTime: jvmWarmTime,
		settings: []string{"max.poll.records=1", "share.acquire.mode=record_limit"},
	},
	{name: report.SharedInBatches, kind: "share", clients: 4, backlog: backlog{1_000_000, 500}, jvmTime: jvmWarmTime / 2},
	{name: report.NewPartitions, kind: "create", clients: 1}, // last, because its partitions stay
}

// featureSite is a system of the row features.
type featureSite struct {
	*site
	client *peer.Client
	shares *shareSystem
}

// features measures transactions, share groups and topic creation in three zones, with Kafka's Java clients.
func (r *Run) features() error {
	argv, _, err := peer.ClientCommand(r.o.Root, peer.Java, "Features")
	if err != nil {
		r.Out.Absent[report.Features] = err.Error()
		return nil
	}
	client, err := peer.StartClient(argv, report.Features)
	if err != nil {
		return err
	}
	defer client.Stop()
	r.Out.Settings["The proxy between the nodes of the row "+report.Features] = []string{linkSettings(zoneDelay)}
	r.Out.Settings["Each broker of the row "+report.Features] = []string{joinAtOnce}
	sites, stop := r.startSites(report.Features, r.brokers, r.startZones)
	defer stop()
	var systems []featureSite
	for _, s := range sites {
		systems = append(systems, featureSite{s, client, &shareSystem{Cluster: s.Cluster, r: r, topics: map[backlog]fetched{}}})
	}
	for _, f := range featureCases {
		if !strings.Contains(f.name, r.o.Case) || r.over(report.Features+", "+f.name) {
			continue
		}
		if err := r.measureFeature(f, systems); err != nil {
			return fmt.Errorf("%s: %w", f.name, err) // the client may have ended
		}
	}
	return nil
}

// measureFeature has all its rounds even if the time is short, because the warm-up takes longer than they do.
func (r *Run) measureFeature(f feature, systems []featureSite) error {
	for _, s := range systems {
		if err := r.warmFeature(f, s); err != nil {
			return fmt.Errorf("warm-up of %s: %w", s.Name(), err)
		}
	}
	for range r.o.Pairs {
		for _, s := range systems {
			u, err := r.runFeature(f, s, r.length(featureTime))
			if err != nil {
				return fmt.Errorf("%s: %w", s.Name(), err)
			}
			out := figures{r, report.Features, f.name, s.Name()}
			out.gain(report.Rate, "1/s", u.perSecond)
			out.cost("JIT compilers", "cores", u.compilerCores)
			if f.kind != "share" {
				out.cost("records that the client retried", "per operation", u.retriesEach)
			}
		}
	}
	return nil
}

func (r *Run) warmFeature(f feature, s featureSite) error {
	turn := func() (float64, error) {
		u, err := r.runFeature(f, s, r.length(featureTime))
		r.logf("%s, %s: warming %s, %s/s", report.Features, f.name, s.Name(), report.Figure(u.perSecond))
		return u.perSecond, err
	}
	if f.kind != "create" || r.o.Quick {
		return r.untilWarm(s.Cluster[0], f.jvmTime, turn)
	}
	for range createTurns {
		if _, err := turn(); err != nil {
			return err
		}
	}
	return nil
}

// featureUsage is the result of a job.
type featureUsage struct{ perSecond, retriesEach, compilerCores float64 }

func (r *Run) runFeature(f feature, s featureSite, long time.Duration) (featureUsage, error) {
	topic, limit, settings, err := r.prepareFeature(f, s)
	if err != nil {
		return featureUsage{}, err
	}
	r.settle()
	job := fmt.Sprintf("%s\t%s\t%d\t%d\t%d\tbootstrap.servers=%s", f.kind, topic, f.clients, limit, long.Nanoseconds(), strings.Join(s.Addrs(), ","))
	begin := time.Now()
	before, errBefore := s.CompilerSeconds()
	answer, err := s.client.Ask(slices.Concat([]string{job}, f.settings, settings))
	after, errAfter := s.CompilerSeconds()
	if err := errors.Join(err, errBefore, errAfter); err != nil {
		return featureUsage{}, err
	}
	if len(answer) != 3 || answer[0] == 0 {
		return featureUsage{}, fmt.Errorf("no operation completed, the client's answer is %v: %s", answer, s.client.Said())
	}
	operations, took, retries := float64(answer[0]), time.Duration(answer[1]), float64(answer[2])
	compiled := max(after-before, 0) // a JVM ends idle compiler threads, whose time is then missing
	return featureUsage{operations / took.Seconds(), retries / operations, compiled / time.Since(begin).Seconds()}, nil
}

// prepareFeature returns the topic of a job, the most operations that it may do, and further settings of its clients.
func (r *Run) prepareFeature(f feature, s featureSite) (topic string, limit int, settings []string, err error) {
	name := r.topic()
	switch f.kind {
	case "transact":
		return name, math.MaxInt32, nil, s.create(replicatedTopic(name, len(s.Cluster)))
	case "share":
		if err := load.AwaitBrokers(s.Addrs()); err != nil {
			return "", 0, nil, err
		}
		filled, err := s.shares.cachedTopic(f.backlog)
		if err != nil {
			return "", 0, nil, err
		}
		_, err = load.NewQueue(filled.p.Addr(), name, filled.topic, queueRecordBytes)
		return filled.topic, f.backlog.records * 9 / 10, []string{"group.id=" + name}, err // so that no member runs dry
	}
	return name, newPartitions, nil, nil
}
