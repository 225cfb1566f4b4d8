package watch

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/consumer/beacon"
	"github.com/tidemark-io/tidemark/internal/ops/survey"
	"github.com/tidemark-io/tidemark/internal/types"
)

// readGroups reads the members and the commits of all groups, some groups at a time.
func (w *Watcher) readGroups(parent context.Context, s *Snapshot) {
	ctx, cancel := w.request(parent)
	listed, err := survey.List(ctx, w.adm, nil)
	cancel()
	if err != nil {
		s.problem("%v", err)
	}
	for _, g := range listed.Sorted() {
		if survey.Commits(g) {
			state := g.State
			if g.ProtocolType == "" { // a simple consumer, which is no member and may be running
				state = ""
			}
			s.Groups = append(s.Groups, Group{Name: g.Group, Type: cmp.Or(g.GroupType, "classic"), State: state, Members: -1})
		}
	}
	for some := range slices.Chunk(s.Groups, maxGroups) {
		w.describe(parent, some)
		w.commits(parent, s, some)
	}
}

// describe sets the number of members, and adds the assigned partitions to the groups.
func (w *Watcher) describe(parent context.Context, groups []Group) {
	var classic, modern []string
	byName := map[string]*Group{}
	for i := range groups {
		g := &groups[i]
		byName[g.Name] = g
		switch {
		case strings.EqualFold(g.Type, "consumer"):
			modern = append(modern, g.Name)
		case strings.EqualFold(g.Type, "classic"):
			classic = append(classic, g.Name)
		}
	}
	// Groups that cannot be described have no members to show; their commits tell enough.
	if len(classic) > 0 {
		ctx, cancel := w.request(parent)
		found, _ := w.adm.DescribeGroups(ctx, classic...)
		cancel()
		for _, d := range found {
			if g := byName[d.Group]; g != nil && d.Err == nil {
				g.Members = len(d.Members)
				for _, m := range d.Members {
					if a, ok := m.Assigned.AsConsumer(); ok {
						for _, t := range a.Topics {
							g.own(m.ClientID, t.Topic, t.Partitions)
						}
					}
				}
			}
		}
	}
	if len(modern) > 0 {
		ctx, cancel := w.request(parent)
		found, _ := w.adm.DescribeConsumerGroups(ctx, modern...)
		cancel()
		for _, d := range found {
			if g := byName[d.Group]; g != nil && d.Err == nil {
				g.Members = len(d.Members)
				for _, m := range d.Members {
					for topic, partitions := range m.Assignment {
						g.own(m.ClientID, topic, slices.Collect(maps.Keys(partitions)))
					}
				}
			}
		}
	}
}

// own adds partitions that are assigned to a member.
func (g *Group) own(owner, topic string, partitions []int32) {
	for _, p := range partitions {
		g.Parts = append(g.Parts, Part{Topic: topic, Partition: p, Owner: owner, Committed: -1, Start: -1, Stable: -1, End: -1})
	}
}

// commits adds the committed offsets. It also asks since when they have not changed
// (docs/formats/wire.md).
func (w *Watcher) commits(parent context.Context, s *Snapshot, groups []Group) {
	req, byName := kmsg.NewPtrOffsetFetchRequest(), map[string]*Group{}
	for i := range groups {
		g := kmsg.NewOffsetFetchRequestGroup()
		g.Group = groups[i].Name
		g.UnknownTags.Set(types.CommittedSinceTag, nil)
		req.Groups = append(req.Groups, g)
		byName[g.Group] = &groups[i]
		groups[i].Err = "the commits could not be read"
	}
	ctx, cancel := w.request(parent)
	defer cancel()
	for _, shard := range w.cl.RequestSharded(ctx, req) {
		if shard.Err != nil {
			for _, g := range shard.Req.(*kmsg.OffsetFetchRequest).Groups {
				byName[g.Group].Err = "the commits could not be read: " + shard.Err.Error()
			}
			continue
		}
		for _, answer := range shard.Resp.(*kmsg.OffsetFetchResponse).Groups {
			g := byName[answer.Group]
			if g == nil {
				continue
			}
			g.Err = ""
			// A group that is not known was deleted since it was listed.
			if err := kerr.ErrorForCode(answer.ErrorCode); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
				g.Err = "the commits could not be read: " + err.Error()
			}
			g.take(s, answer.Topics)
		}
	}
}

// take adds the commits of a group. A group that has a commit in a topic should read all
// partitions of that topic, so take also adds the partitions without a commit.
func (g *Group) take(s *Snapshot, topics []kmsg.OffsetFetchResponseGroupTopic) {
	for _, rt := range topics {
		committed := false
		for _, p := range rt.Partitions {
			if p.ErrorCode != 0 || p.Offset < 0 {
				continue
			}
			committed = true
			part := Part{Topic: rt.Topic, Partition: p.Partition, Committed: p.Offset, Start: -1, Stable: -1, End: -1}
			if p.Metadata != nil {
				if b, err := beacon.Decode(*p.Metadata); err == nil {
					part.Beacon = &b
				}
			}
			p.UnknownTags.Each(func(tag uint32, value []byte) {
				if tag == types.CommittedSinceTag && len(value) == 8 {
					part.Since = time.UnixMilli(int64(binary.BigEndian.Uint64(value)))
				}
			})
			g.Parts = append(g.Parts, part)
		}
		if t := s.Topic(rt.Topic); committed && t != nil {
			for _, p := range t.Partitions {
				g.own("", rt.Topic, []int32{p.ID})
			}
		}
	}
	g.unite()
}

// unite sorts the parts and keeps one for each partition, with its commit and its owner.
func (g *Group) unite() {
	slices.SortFunc(g.Parts, func(a, b Part) int { return cmp.Or(order(&a, &b), cmp.Compare(b.Committed, a.Committed)) })
	out := g.Parts[:0]
	for _, p := range g.Parts {
		if n := len(out); n > 0 && order(&out[n-1], &p) == 0 {
			out[n-1].Owner = cmp.Or(out[n-1].Owner, p.Owner)
			continue
		}
		out = append(out, p)
	}
	g.Parts = out
}

func order(a, b *Part) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

// bound copies the bounds of the logs and sums up what is behind.
func (g *Group) bound(s *Snapshot) {
	var t *Topic
	for i := range g.Parts {
		part := &g.Parts[i]
		if t == nil || t.Name != part.Topic {
			if t = s.Topic(part.Topic); t == nil {
				continue
			}
		}
		if p := t.Partition(part.Partition); p != nil {
			part.Start, part.Stable, part.End = p.Start, p.Stable, p.End
		}
		n := part.Behind()
		g.Behind += n
		if part.Committed < 0 && n > 0 {
			g.NoCommit++
		}
	}
}

const (
	maxAges      = 400 // records read for their timestamps in one reading
	agesPerGroup = 4
	maxMarkers   = 8 // a commit that is further behind is taken to have records waiting
)

func (p *Part) place() survey.Place {
	return survey.Place{Topic: p.Topic, Partition: p.Partition, Offset: max(p.Committed, p.Start), Stable: p.Stable, End: p.End}
}

// skipMarkers finds the commits that only transaction markers separate from the end.
func (w *Watcher) skipMarkers(ctx context.Context, s *Snapshot) {
	near := map[*Part]*Group{}
	var places []survey.Place
	for i := range s.Groups {
		g := &s.Groups[i]
		for j := range g.Parts {
			if p := &g.Parts[j]; p.Committed >= max(p.Start, 0) && p.Committed < p.Stable && p.Stable <= min(p.End, p.Committed+maxMarkers) {
				near[p], places = g, append(places, p.place())
			}
		}
	}
	w.ages.Read(ctx, places)
	for p, g := range near {
		if p.OnlyMarkers = w.ages.OnlyMarkers(p.place()); p.OnlyMarkers {
			g.Behind -= p.Stable - p.Committed
		}
	}
}

// readAges reads when the first uncommitted records of the groups were written. Of each
// group it takes the partitions that have waited longest.
func (w *Watcher) readAges(parent context.Context, s *Snapshot) {
	byBehind := make([]*Group, 0, len(s.Groups))
	for i := range s.Groups {
		if s.Groups[i].Behind > 0 {
			byBehind = append(byBehind, &s.Groups[i])
		}
	}
	slices.SortFunc(byBehind, func(a, b *Group) int { return cmp.Compare(b.Behind, a.Behind) })
	places := map[*Part]survey.Place{}
	for _, g := range byBehind {
		var parts []*Part
		for i := range g.Parts {
			if g.Parts[i].Behind() > 0 {
				parts = append(parts, &g.Parts[i])
			}
		}
		slices.SortFunc(parts, func(a, b *Part) int { return cmp.Or(a.Moved.Compare(b.Moved), cmp.Compare(b.Behind(), a.Behind())) })
		for _, p := range parts[:min(len(parts), agesPerGroup)] {
			places[p] = p.place()
		}
		if len(places) >= maxAges {
			break
		}
	}
	if len(places) == 0 {
		return
	}
	ctx, cancel := w.request(parent)
	defer cancel()
	known := w.ages.Read(ctx, slices.Collect(maps.Values(places)))
	for p, place := range places {
		p.Oldest = known[place]
	}
}
