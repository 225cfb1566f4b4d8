package survey

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/consumer/beacon"
	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
)

// EffectSource returns effect watermarks from outside a group. It is called once per
// survey, for every partition that the group has committed.
type EffectSource interface {
	// Watermarks returns the offset of the first record without an effect for each
	// partition, or an error. A partition that the source does not know has no entry.
	Watermarks(ctx context.Context, group string, want []kadm.Offset) (kadm.ListedOffsets, error)
}

// Surveyor reads the state of groups.
type Surveyor struct {
	cl      *kgo.Client
	adm     *kadm.Client
	dates   *dates
	history *history
	effects EffectSource
	timeout time.Duration
}

// Options configure a Surveyor.
type Options struct {
	// Ages makes the surveyor read single records for their timestamps.
	Ages bool
	// Effects returns effect watermarks. If it is nil, those of the beacons are used.
	Effects EffectSource
	// Timeout bounds how long ReadAll reads one group. Zero means that only the context
	// does.
	Timeout time.Duration
}

// New returns a surveyor that uses cl.
func New(cl *kgo.Client, o Options) *Surveyor {
	s := &Surveyor{cl: cl, adm: kadm.NewClient(cl), history: &history{known: map[partition]sighting{}}, effects: o.Effects, timeout: o.Timeout}
	if o.Ages {
		s.dates = newDates(cl)
	}
	return s
}

// Group is the state of one group.
type Group struct {
	Name  string
	State string // "" if the cluster did not return it
	// Members is absent if the cluster did not return it.
	Members  boundary.Offset
	Readings []line.Reading
	// At is when the last offset was read, by the clock of this process.
	At time.Time
}

// Read reads one group. The error concerns the whole group. Errors of a partition are in
// its reading.
func (s *Surveyor) Read(ctx context.Context, group string) (Group, error) {
	g := Group{Name: group}
	owners := s.describe(ctx, &g)
	begin := time.Now()
	o, err := ReadOffsets(ctx, s.cl, group, slices.Collect(maps.Keys(owners)))
	if err != nil {
		return g, err
	}
	readings := g.gather(owners, &o)
	g.At = time.Now()
	s.history.see(readings, begin.UnixMilli())
	progress(owners, readings)
	if len(readings) > 0 {
		s.readEffects(ctx, group, o.Committed, readings)
	}
	for _, partitions := range readings {
		for _, r := range partitions {
			g.Readings = append(g.Readings, *r)
		}
	}
	slices.SortFunc(g.Readings, func(a, b line.Reading) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return g, nil
}

// gather joins the owners, the commits and the bounds of the logs.
func (g *Group) gather(owners map[string]map[int32]member, o *Offsets) map[string]map[int32]*line.Reading {
	readings := map[string]map[int32]*line.Reading{}
	at := func(topic string, partition int32) *line.Reading {
		if readings[topic] == nil {
			readings[topic] = map[int32]*line.Reading{}
		}
		r := readings[topic][partition]
		if r == nil {
			r = &line.Reading{Group: g.Name, Topic: topic, Partition: partition, State: g.State, NoCommit: true}
			readings[topic][partition] = r
		}
		return r
	}
	for topic, partitions := range owners {
		for partition, owner := range partitions {
			r := at(topic, partition)
			r.Owner, r.Fetches = owner.name(), owner.fetches(o.Logs.Readers[topic][partition])
		}
	}
	o.Committed.Each(func(c kadm.OffsetResponse) {
		r := at(c.Topic, c.Partition)
		readCommit(r, c)
		if ms, ok := o.Since[c.Topic][c.Partition]; ok {
			r.CommittedSinceMs = boundary.At(ms)
		}
	})
	for topic, partitions := range readings {
		// A group should read all partitions of a topic, so those without a commit count.
		for _, partition := range o.Logs.Topics[topic].Partitions {
			at(topic, partition)
		}
		// During a rebalance, a topic without an owner may only be moving to the next one.
		left := g.State == "Stable" && len(owners) > 0 && owners[topic] == nil
		for _, r := range partitions {
			r.Left = left
		}
	}
	o.bounds(readings)
	return readings
}

// readCommit copies the committed offset and its beacon.
func readCommit(r *line.Reading, o kadm.OffsetResponse) {
	if o.Err != nil {
		r.NoCommit = false
		r.Problems = append(r.Problems, "committed offset: "+o.Err.Error())
		return
	}
	if o.At < 0 { // -1 means that there is no commit (kafka_exporter#28)
		return
	}
	r.NoCommit = false
	r.Committed = boundary.At(o.At)
	b, err := beacon.Decode(o.Metadata)
	switch {
	case err == nil:
		r.Beacon = &b
	case errors.Is(err, beacon.ErrCorrupt):
		r.Problems = append(r.Problems, err.Error())
	}
}

func (s *Surveyor) readEffects(ctx context.Context, group string, committed kadm.OffsetResponses, readings map[string]map[int32]*line.Reading) {
	if s.effects == nil {
		return
	}
	var want []kadm.Offset
	committed.Each(func(o kadm.OffsetResponse) {
		if o.Err == nil {
			want = append(want, o.Offset)
		}
	})
	marks, err := s.effects.Watermarks(ctx, group, want)
	for topic, partitions := range readings {
		for partition, r := range partitions {
			v, ok := marks.Lookup(topic, partition)
			switch cause := cmp.Or(err, v.Err); {
			case cause != nil:
				r.EffectFailed = true
				r.Problems = append(r.Problems, "effects: "+cause.Error())
			case ok:
				r.Effect = boundary.At(v.Offset)
			}
		}
	}
}

// Judge reads the timestamps of the records at the important offsets and judges every
// reading of a group.
func (s *Surveyor) Judge(ctx context.Context, g *Group, o line.Options) []line.Line {
	o.NowMs = g.At.UnixMilli()
	if s.dates != nil {
		s.date(ctx, g.Readings, o)
	}
	lines := make([]line.Line, len(g.Readings))
	for i, r := range g.Readings {
		lines[i] = line.Judge(r, o)
	}
	s.nameTransactions(ctx, g.Readings, lines, o)
	return lines
}

// date sets the timestamps. Which records are needed depends on the line, so the line is
// first judged without them.
func (s *Surveyor) date(ctx context.Context, readings []line.Reading, o line.Options) {
	var want []Place
	for i := range readings {
		l := line.Judge(readings[i], o)
		want = slices.AppendSeq(want, maps.Values(places(&l)))
	}
	s.dates.read(ctx, want)
	for i := range readings {
		l := line.Judge(readings[i], o)
		at := places(&l)
		if p, ok := at["unread"]; ok {
			readings[i].UnreadMs = s.dates.at(p)
		}
		if p, ok := at["committed"]; ok {
			readings[i].UncommittedMs = s.dates.at(p)
			if expired, _ := l.Expired.Get(); expired == 0 && s.dates.onlyMarkers(p) {
				readings[i].OnlyMarkers = true
				s.history.nothingWaits(&readings[i])
			}
		}
		if p, ok := at["unstable"]; ok {
			readings[i].UnstableMs = s.dates.at(p)
		}
	}
}

// places returns the offsets of a line whose records have an age to show.
func places(l *line.Line) map[string]Place {
	out := map[string]Place{}
	stable, _ := l.LastStable.Get()
	end, _ := l.HighWatermark.Or(l.LastStable).Get()
	add := func(name string, at, gap boundary.Offset) {
		n, _ := gap.Get()
		if v, ok := at.Get(); ok && n > 0 {
			if start, ok := l.LogStart.Get(); ok {
				v = max(v, start)
			}
			out[name] = Place{l.Topic, l.Partition, v, stable, end}
		}
	}
	add("unread", l.Position, l.Unread)
	committed := l.Committed
	if l.NoCommit {
		committed = l.LogStart
	}
	add("committed", committed, l.Uncommitted)
	if l.Verdict.Has(line.Unstable) {
		add("unstable", l.LastStable, l.Unstable)
	}
	return out
}
