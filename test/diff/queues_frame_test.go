package diff

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// The requests of share groups depend on earlier answers, and Apache Kafka finishes some of their work after it has
// answered. So their sequences are scripts, which say where to wait and which differences are intended.

// shareSide is a broker, with the epochs that its members must send next.
type shareSide struct {
	*side
	members, sessions map[string]int32
}

type shareRequest func(*shareSide) kmsg.Request

// script is one sequence under new names. It has the topic t with two partitions.
type script struct {
	*testing.T
	b           *both
	ours, kafka *shareSide
}

func (b *both) newScript(t *testing.T) *script {
	b.runs++
	c := &script{T: t, b: b}
	for to, s := range map[**shareSide]*side{&c.ours: b.ours, &c.kafka: b.kafka} {
		own := newSide(t, s.name, s.addr)
		own.begin(fmt.Sprintf("%s%d-", b.unique, b.runs))
		*to = &shareSide{own, map[string]int32{}, map[string]int32{}}
	}
	c.createTopic("t", 2)
	return c
}

// createTopic returns when the coordinators know the topic too. Apache Kafka tells them after its broker, but
// before it applies the next change. So a second topic follows.
func (c *script) createTopic(name string, partitions int32) {
	for _, s := range []*shareSide{c.ours, c.kafka} {
		for _, topic := range []string{name, "after-" + name} {
			s.answer(&kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 30_000, Topics: []kmsg.CreateTopicsRequestTopic{
				{Topic: s.topic(topic), NumPartitions: partitions, ReplicationFactor: 1},
			}})
		}
	}
}

// ask sends a request, notes the epochs, and returns the response as lines.
func (s *shareSide) ask(build shareRequest) (kmsg.Request, kmsg.Response, []string) {
	req := build(s)
	resp := s.answer(req)
	switch r := resp.(type) {
	case *kmsg.ShareGroupHeartbeatResponse:
		if r.ErrorCode == 0 {
			s.members[req.(*kmsg.ShareGroupHeartbeatRequest).MemberID] = max(r.MemberEpoch, 0)
		}
		// How often the epochs rise depends on when the queues get their state.
		r.MemberEpoch = min(r.MemberEpoch, 1)
	case *kmsg.ShareGroupDescribeResponse:
		hideShareEpochs(r)
	case *kmsg.FindCoordinatorResponse:
		for i := range r.Coordinators {
			r.Coordinators[i].Key = strings.ReplaceAll(r.Coordinators[i].Key, types.UUID(s.id("t")).String(), "id of t")
		}
	case *kmsg.ListGroupsResponse:
		r.Groups = keep(r.Groups, func(g kmsg.ListGroupsResponseGroup) bool { return strings.HasPrefix(g.Group, s.run) })
	case *kmsg.ShareAcknowledgeResponse:
		q := req.(*kmsg.ShareAcknowledgeRequest)
		s.advance(q.MemberID, q.ShareSessionEpoch, r.ErrorCode)
	case *kmsg.ShareFetchResponse:
		q := req.(*kmsg.ShareFetchRequest)
		s.advance(q.MemberID, q.ShareSessionEpoch, r.ErrorCode)
		for _, t := range r.Topics {
			for i := range t.Partitions {
				tidyAcquired(&t.Partitions[i])
			}
		}
	}
	return req, resp, s.show(resp)
}

// hideShareEpochs keeps only whether there is an epoch. How often they rise depends on when the queues get their state.
func hideShareEpochs(r *kmsg.ShareGroupDescribeResponse) {
	for i := range r.Groups {
		g := &r.Groups[i]
		g.GroupEpoch, g.AssignmentEpoch = min(g.GroupEpoch, 1), min(g.AssignmentEpoch, 1)
		for j := range g.Members {
			g.Members[j].MemberEpoch = min(g.Members[j].MemberEpoch, 1)
		}
	}
}

func (s *shareSide) advance(member *string, sent int32, code int16) {
	if code == 0 {
		s.sessions[*member] = sent + 1
	}
}

// tidyAcquired removes what a broker may choose: where it splits a range, and which batches it sends beside those
// with acquired records.
func tidyAcquired(p *kmsg.ShareFetchResponseTopicPartition) {
	var ranges []kmsg.ShareFetchResponseTopicPartitionAcquiredRecord
	for _, a := range p.AcquiredRecords {
		if n := len(ranges) - 1; n >= 0 && ranges[n].LastOffset+1 == a.FirstOffset && ranges[n].DeliveryCount == a.DeliveryCount {
			ranges[n].LastOffset = a.LastOffset
		} else {
			ranges = append(ranges, a)
		}
	}
	var needed []byte
	for b, err := range record.Batches(p.Records) {
		if err == nil && slices.ContainsFunc(ranges, func(a kmsg.ShareFetchResponseTopicPartitionAcquiredRecord) bool {
			return a.FirstOffset <= b.LastOffset() && b.BaseOffset() <= a.LastOffset
		}) {
			needed = append(needed, b...)
		}
	}
	p.AcquiredRecords, p.Records = ranges, needed
}

// compare returns what differs between two responses, or nil.
func (c *script) compare(req kmsg.Request, ours, kafka []string) error {
	if slices.Equal(ours, kafka) || c.b.isIntended(req, ours, kafka) {
		return nil
	}
	return fmt.Errorf("%s v%d\n  tidemark\n    %s\n  kafka\n    %s", kmsg.NameForKey(req.Key()), req.GetVersion(),
		strings.Join(short(minus(ours, kafka)), "\n    "), strings.Join(short(minus(kafka, ours)), "\n    "))
}

func (c *script) try(build shareRequest) error {
	req, _, ours := c.ours.ask(build)
	_, _, kafka := c.kafka.ask(build)
	return c.compare(req, ours, kafka)
}

// same sends each request once.
func (c *script) same(requests ...shareRequest) {
	c.Helper()
	for i, build := range requests {
		if err := c.try(build); err != nil {
			c.Errorf("request %d: %v", i, err)
		}
	}
}

// until repeats a request at each broker until its answer has a line that ends with want. It compares these answers,
// and returns ours.
func (c *script) until(want string, build shareRequest) kmsg.Response {
	c.Helper()
	req, resp, ours := c.ours.await(want, build)
	_, _, kafka := c.kafka.await(want, build)
	if err := c.compare(req, ours, kafka); err != nil {
		c.Error(err)
	}
	return resp
}

// hasLine reports whether a line ends with want. If that ends with "=", any value may follow.
func hasLine(lines []string, want string) bool {
	return slices.ContainsFunc(lines, func(l string) bool {
		return strings.HasSuffix(l, want) || strings.HasSuffix(want, "=") && strings.Contains(l, want)
	})
}

func (s *shareSide) await(want string, build shareRequest) (req kmsg.Request, resp kmsg.Response, lines []string) {
	s.t.Helper()
	testkit.Await(s.t, want+" from "+s.name, func(context.Context) error {
		if req, resp, lines = s.ask(build); !hasLine(lines, want) {
			return errors.New(strings.Join(lines, "\n"))
		}
		return nil
	})
	return req, resp, lines
}

// differs expects an intended difference: each answer has a line with the given end, which the other lacks.
func (c *script) differs(why intent, build shareRequest, wantOurs, wantKafka string) {
	c.Helper()
	req, _, ours := c.ours.ask(build)
	_, _, kafka := c.kafka.ask(build)
	if !hasLine(minus(ours, kafka), wantOurs) || !hasLine(minus(kafka, ours), wantKafka) {
		c.Errorf("%s, so we should answer %s and Kafka %s: %v", why, wantOurs, wantKafka, c.compare(req, ours, kafka))
	}
}
