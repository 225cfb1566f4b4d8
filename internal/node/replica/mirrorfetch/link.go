package mirrorfetch

import (
	"context"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/node/replica/mirror"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

const (
	// maxAttempts is how many brokers one look-up asks before the source counts as silent.
	maxAttempts = 3
	// lookUpPause is the least time between two look-ups.
	lookUpPause = 50 * time.Millisecond
	// turnInterval is how long look-ups stay with one broker that answers. It may be cut off from its controllers, or
	// have an address that another cluster has taken over.
	turnInterval = 30 * time.Second
	// warnInterval is the least time between two lines of the log about a source that cannot be reached.
	warnInterval = time.Minute
)

// link finds the leaders of partitions in one source.
type link struct {
	s      *Service
	source string
	stop   context.CancelFunc
	wake   chan struct{}

	mu       sync.Mutex
	waiting  []*task // for a look-up
	fetchers map[fetcherID]*fetcher

	// Only the goroutine of the link uses the rest.
	client Client
	// known has the addresses of the source's brokers, in case those of the client file are down.
	known  []string
	next   int // the address to ask first
	warned time.Time
	// turned is when next was last set to an address of the client file, and turns counts how often.
	turned time.Time
	turns  int
}

func (s *Service) startLink(ctx context.Context, source string) *link {
	ctx, stop := context.WithCancel(ctx)
	l := &link{s: s, source: source, stop: stop, wake: make(chan struct{}, 1), fetchers: map[fetcherID]*fetcher{}}
	s.running.Go(func() { l.run(ctx) })
	return l
}

// add has tasks looked up, each when its pause has ended.
func (l *link) add(tasks []*task) {
	if len(tasks) == 0 {
		return
	}
	l.mu.Lock()
	l.waiting = append(l.waiting, tasks...)
	l.mu.Unlock()
	signal(l.wake)
}

func (l *link) run(ctx context.Context) {
	defer l.hangUp()
	for ctx.Err() == nil {
		due, wait := l.takeDue()
		if len(due) == 0 {
			sleep(ctx, wait, l.wake)
			continue
		}
		l.add(l.lookUp(ctx, due))
		sleep(ctx, lookUpPause, nil)
	}
}

// takeDue returns the tasks that wait, if the pause of one has ended. The others come along, so that one look-up serves
// all. Otherwise it returns how long to wait.
func (l *link) takeDue() (due []*task, wait time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waiting = slices.DeleteFunc(l.waiting, func(t *task) bool { return t.ended.Load() })
	wait = time.Hour
	for _, t := range l.waiting {
		wait = min(wait, t.pauseLeft())
	}
	if wait <= 0 {
		due = l.waiting
		l.waiting = nil
	}
	return due, wait
}

// hangUp lets the next look-up read the client file again.
func (l *link) hangUp() {
	if l.client != nil {
		l.client.Close()
		l.client = nil
	}
}

// lookUp gives tasks to the fetchers of their leaders, and returns those that it could not place.
func (l *link) lookUp(ctx context.Context, tasks []*task) (left []*task) {
	resp, state, err := l.askForMetadata(ctx, tasks)
	if err != nil {
		l.hangUp()
		if ctx.Err() != nil {
			return nil
		}
		failAll(tasks, state, err)
		if time.Since(l.warned) > warnInterval {
			l.warned = time.Now()
			l.s.opts.Logger.Warn("cannot reach the mirror source; retrying",
				"source", l.source, "link", string(state), "error", err)
		}
		return tasks
	}
	view := viewOf(resp)
	mayBeFile := false // a corrected client file may help
	for _, t := range tasks {
		found, leader := view.find(t)
		placed := false
		t.with(func(c *mirror.Copy, nowMs int64) { placed = c.LookedUp(nowMs, t.ID, t.TP().Partition, found) })
		if placed {
			t.sourceEpoch = leader.epoch
			l.known = view.addresses
			l.place(ctx, t, leader.address)
			continue
		}
		left = append(left, t)
		mayBeFile = mayBeFile || found.ID.ClusterID != t.ID.ClusterID || found.Code == kerrors.TopicAuthorizationFailed
	}
	if len(view.brokers) == 0 {
		l.next++ // another broker may have the metadata
	}
	if mayBeFile || len(left) == 0 {
		l.hangUp()
	}
	return left
}

// askForMetadata asks one broker after the other. With an error, it returns the state of the link.
func (l *link) askForMetadata(ctx context.Context, tasks []*task) (*kmsg.MetadataResponse, mirroring.Link, error) {
	if l.client == nil {
		client, err := l.s.open(l.source)
		if err != nil {
			return nil, mirroring.LinkNoClientFile, err
		}
		l.client = client
	}
	req := kmsg.NewPtrMetadataRequest()
	req.AllowAutoTopicCreation = false
	asked := map[string]bool{}
	for _, t := range tasks {
		if topic := t.TP().Topic; !asked[topic] {
			asked[topic] = true
			req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
		}
	}
	addresses := slices.Clone(l.client.Bootstrap())
	for _, address := range l.known {
		if !slices.Contains(addresses, address) {
			addresses = append(addresses, address)
		}
	}
	if time.Since(l.turned) > turnInterval {
		l.next = l.turns % len(l.client.Bootstrap())
		l.turned = time.Now()
		l.turns++
	}
	for attempt := 1; ; attempt++ {
		resp, _, err := l.client.Request(ctx, addresses[l.next%len(addresses)], req)
		if err == nil {
			return resp.(*kmsg.MetadataResponse), mirroring.LinkUp, nil
		}
		l.next++
		if state := l.client.Link(err); state != mirroring.LinkSilent || attempt >= min(maxAttempts, len(addresses)) {
			return nil, state, err
		}
	}
}

// place gives a task to that fetcher of a broker which has been given fewest, and starts it if it does not run.
func (l *link) place(ctx context.Context, t *task, address string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	given := func(id fetcherID) int {
		if f := l.fetchers[id]; f != nil {
			return f.given
		}
		return 0
	}
	id := fetcherID{address: address}
	for number := 1; number < fetchersPerBroker; number++ {
		if other := (fetcherID{address, number}); given(other) < given(id) {
			id = other
		}
	}
	f := l.fetchers[id]
	if f == nil {
		f = &fetcher{link: l, fetcherID: id, wake: make(chan struct{}, 1)}
		l.fetchers[id] = f
		l.s.running.Go(func() { f.run(ctx) })
	}
	f.added = append(f.added, t)
	f.given++
	signal(f.wake)
}

// metadataView is a Metadata response in which partitions can be found.
type metadataView struct {
	clusterID string
	addresses []string
	brokers   map[int32]string
	topics    map[string]*kmsg.MetadataResponseTopic
	leaders   map[string]map[int32]sourceLeader
}

// sourceLeader is the leader of a partition at the source.
type sourceLeader struct {
	address string // empty if there is none
	epoch   int32
}

func viewOf(resp *kmsg.MetadataResponse) *metadataView {
	v := &metadataView{
		brokers: map[int32]string{}, topics: map[string]*kmsg.MetadataResponseTopic{},
		leaders: map[string]map[int32]sourceLeader{},
	}
	if resp.ClusterID != nil {
		v.clusterID = *resp.ClusterID
	}
	for _, b := range resp.Brokers {
		v.brokers[b.NodeID] = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
		v.addresses = append(v.addresses, v.brokers[b.NodeID])
	}
	for i := range resp.Topics {
		t := &resp.Topics[i]
		if t.Topic == nil {
			continue
		}
		v.topics[*t.Topic] = t
		v.leaders[*t.Topic] = map[int32]sourceLeader{}
		for _, p := range t.Partitions {
			v.leaders[*t.Topic][p.Partition] = sourceLeader{v.brokers[p.Leader], p.LeaderEpoch}
		}
	}
	return v
}

func (v *metadataView) find(t *task) (mirror.Found, sourceLeader) {
	tp := t.TP()
	found := mirror.Found{ID: mirroring.SourceID{ClusterID: v.clusterID}, Code: kerrors.UnknownTopicOrPartition}
	found.NoBrokers = len(v.brokers) == 0
	topic, ok := v.topics[tp.Topic]
	if !ok {
		return found, sourceLeader{}
	}
	leader := v.leaders[tp.Topic][tp.Partition]
	found.ID.TopicID = topic.TopicID
	found.Code = kerrors.Code(topic.ErrorCode)
	found.Partitions = int32(len(topic.Partitions))
	found.Leaderless = leader.address == ""
	return found, leader
}
