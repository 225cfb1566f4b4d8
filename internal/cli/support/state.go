package support

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"golang.org/x/sync/errgroup"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/client/logbounds"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
)

// state reads a cluster into a bundle.
type state struct {
	a    *app.App
	from *cluster.Reader
	b    *bundle
}

// read adds the state and the settings, and returns the brokers' admin listeners that are not among named.
func (s state) read(ctx context.Context, named []node) []node {
	var work errgroup.Group
	work.SetLimit(maxAtOnce)
	start := func(part func(context.Context)) {
		work.Go(func() error {
			ctx, cancel := s.a.Request(ctx)
			defer cancel()
			part(ctx)
			return nil
		})
	}
	for _, part := range []func(context.Context){s.quorum, s.features, s.apis, s.topics, s.topicSettings, s.moves, s.groups} {
		start(part)
	}
	nodes := s.brokers(ctx)
	start(func(ctx context.Context) { s.disks(ctx, nodes.IDs()) })
	found := make([]node, len(nodes.Brokers))
	for i, broker := range nodes.Brokers {
		start(func(ctx context.Context) { found[i] = s.brokerSettings(ctx, broker, named) })
	}
	_ = work.Wait() // failures are gaps
	return slices.DeleteFunc(found, func(n node) bool { return n.url == "" })
}

func (s state) brokers(ctx context.Context) cluster.Nodes {
	ctx, cancel := s.a.Request(ctx)
	defer cancel()
	nodes, err := s.from.Nodes(ctx)
	if err != nil {
		s.b.lacks(notRead("the settings, disks, metrics and profiles of all brokers", "the list of brokers was not read; name a node with --admin"))
	}
	addJSON(s.b, "cluster/brokers.json", struct {
		ClusterID string           `json:"cluster_id"`
		Brokers   []cluster.Broker `json:"brokers"`
		Fenced    []cluster.Broker `json:"fenced"`
	}{nodes.ID, nodes.Brokers, s.fenced(ctx)}, err)
	return nodes
}

// fenced returns the brokers that are away. The cluster does not name them to clients, so they cannot be asked.
func (s state) fenced(ctx context.Context) []cluster.Broker {
	away := seen(s.b, s.from.Fenced(ctx))
	for _, broker := range away {
		s.b.lacks(notRead("the settings, metrics and profiles of "+brokerName(broker), "it is fenced; if it runs, name it with --admin"))
	}
	return away
}

func (s state) quorum(ctx context.Context) {
	quorum, err := s.from.Quorum(ctx)
	addJSON(s.b, "cluster/quorum.json", quorum, err)
}

func (s state) features(ctx context.Context) {
	features, err := s.from.Features(ctx)
	addJSON(s.b, "versions/features.json", features, err)
}

func (s state) apis(ctx context.Context) {
	apis, err := s.from.APIs(ctx)
	addJSON(s.b, "versions/apis.json", apis, err)
}

func (s state) moves(ctx context.Context) {
	var moves []cluster.Move
	reading, err := s.from.Moves(ctx)
	if err == nil {
		moves = seen(s.b, reading)
	}
	addJSON(s.b, "cluster/reassignments.json", moves, err)
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

type partition struct {
	Topic         string  `json:"topic"`
	Partition     int32   `json:"partition"`
	Leader        int32   `json:"leader"`
	LeaderEpoch   int32   `json:"leader_epoch"`
	Replicas      []int32 `json:"replicas"`
	ISR           []int32 `json:"isr"`
	ELR           []int32 `json:"elr,omitempty"`
	Offline       []int32 `json:"offline,omitempty"`
	LogStart      *int64  `json:"log_start"`
	LastStable    *int64  `json:"last_stable"`
	HighWatermark *int64  `json:"high_watermark"`
	Error         string  `json:"error,omitempty"`
}

func (s state) topics(ctx context.Context) {
	const file = "cluster/partitions.json"
	reading, err := s.from.Layout(ctx, nil)
	if err != nil {
		s.b.lacks(cluster.GapOf(file, err))
		return
	}
	topics := seen(s.b, reading).Topics
	var names []string
	for _, t := range topics {
		names = append(names, t.Name)
	}
	bounds := &logbounds.Bounds{}
	if len(names) > 0 {
		if found := seen(s.b, s.from.Bounds(ctx, names...)); found != nil {
			bounds = found
		}
	}
	rows := []partition{}
	for _, t := range topics {
		for _, p := range t.Partitions {
			offset := func(listed kadm.ListedOffsets) *int64 {
				if o, ok := listed.Lookup(t.Name, p.ID); ok && o.Err == nil {
					return &o.Offset
				}
				return nil
			}
			rows = append(rows, partition{
				t.Name, p.ID, p.Leader, p.LeaderEpoch, p.Replicas, p.ISR, p.ELR, p.Offline,
				offset(bounds.LogStart), offset(bounds.LastStable), offset(bounds.HighWatermark), errorText(p.Err),
			})
		}
	}
	addJSON(s.b, file, rows, nil)
}

type disk struct {
	Broker      int32            `json:"broker"`
	Path        string           `json:"path"`
	Error       string           `json:"error,omitempty"`
	Cordoned    bool             `json:"cordoned,omitempty"`
	TotalBytes  int64            `json:"total_bytes"`
	UsableBytes int64            `json:"usable_bytes"`
	LogBytes    map[string]int64 `json:"log_bytes"`
}

func (s state) disks(ctx context.Context, brokers []int32) {
	var rows []disk
	for _, d := range seen(s.b, s.from.LogDirs(ctx, brokers)) {
		sizes := map[string]int64{}
		for p, size := range d.Sizes {
			sizes[p.String()] = size
		}
		rows = append(rows, disk{d.Broker, d.Path, errorText(d.Err), d.Cordoned, d.Total, d.Usable, sizes})
	}
	if len(rows) > 0 {
		addJSON(s.b, "cluster/disks.json", rows, nil)
	}
}

type group struct {
	Group       string           `json:"group"`
	Type        string           `json:"type"`
	State       string           `json:"state"`
	Coordinator int32            `json:"coordinator"`
	Members     []member         `json:"members"`
	Offsets     map[string]int64 `json:"offsets"`
}

type member struct {
	ID       string             `json:"id"`
	ClientID string             `json:"client_id"`
	Host     string             `json:"host"`
	Assigned map[string][]int32 `json:"assigned"`
}

func (s state) groups(ctx context.Context) {
	const file = "cluster/groups.json"
	reading, err := s.from.GroupsAndNotes(ctx)
	if err != nil {
		s.b.lacks(cluster.GapOf(file, err))
		return
	}
	var names []string
	for _, g := range seen(s.b, reading) {
		names = append(names, g.Name)
	}
	rows := []group{}
	for _, g := range seen(s.b, s.from.ReadGroups(ctx, names)) {
		row := group{g.Name, g.Type, g.State, g.Coordinator, []member{}, map[string]int64{}}
		for _, m := range g.Members {
			assigned := map[string][]int32{}
			for _, share := range m.Assigned {
				assigned[share.Topic] = share.Partitions
			}
			row.Members = append(row.Members, member{m.ID, m.ClientID, m.Host, assigned})
		}
		for _, c := range g.Commits {
			if c.Err == nil {
				row.Offsets[c.String()] = c.Offset
			}
		}
		rows = append(rows, row)
	}
	addJSON(s.b, file, rows, nil)
}
