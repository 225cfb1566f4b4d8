package history

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/jsonfield"
)

const (
	// Tag is the tagged field of DescribeCluster that has a Query in the request, and an Answer in the response.
	Tag = 10_150

	maxQueryBytes  = 256 << 10
	maxAnswerBytes = 64 << 20
)

// ErrNotKept is the error of a node that does not know the query.
var ErrNotKept = errors.New("it keeps no history; it is Apache Kafka or an earlier release")

// Query asks one node for a part of its history.
type Query struct {
	// Controller asks the broker to pass the query on to one of Answer.Controllers.
	Controller *int32 `json:"controller,omitempty"`
	// FromMs and ToMs are both included. A ToMs of 0 is no limit.
	FromMs int64 `json:"from_ms,omitempty"`
	ToMs   int64 `json:"to_ms,omitempty"`
	// Topics leaves out what is about other topics, and Group what is about other groups. An event that names no topic,
	// or no group, passes.
	Topics []string `json:"topics,omitempty"`
	Group  string   `json:"group,omitempty"`
	// GroupTopics is like Topics, but spares the events of a group. It names the topics that Group reads. A node of
	// release 0.8.0 ignores it.
	GroupTopics []string `json:"group_topics,omitempty"`
	// Events asks for the events of Kinds, or of all kinds if that is empty.
	Events bool   `json:"events,omitempty"`
	Kinds  []Kind `json:"kinds,omitempty"`
	// Brief leaves out the details of changes of leaders and ISRs, so that those of many partitions fit into an answer.
	Brief bool `json:"brief,omitempty"`
	// AllFindings asks for findings at any time. One may have started before FromMs, and ended on another node.
	AllFindings bool `json:"all_findings,omitempty"`
	// IfOpenLoss lets a node whose losses are all acknowledged answer without events and SinceMs. It then reads no file.
	IfOpenLoss bool `json:"if_open_loss,omitempty"`
	// Live asks, instead of anything stored, for a FindingStarted event for each disk that hangs now. Its TookMs is the
	// time so far. A node of release 0.8.0 ignores it.
	Live bool `json:"live,omitempty"`
}

// Answer is what one node remembers, and the asker may know.
type Answer struct {
	Node  int32 `json:"node"`
	NowMs int64 `json:"now_ms"`
	// StartedMs is when the node has started.
	StartedMs int64 `json:"started_ms,omitempty"`
	// Controllers are all voters. Those that are no brokers are asked with Query.Controller.
	Controllers []int32 `json:"controllers,omitempty"`
	// Error says why there is no answer, as from a controller that is silent.
	Error string `json:"error,omitempty"`
	// Restricted is set if the asker lacks Describe on the cluster, and so is told nothing about nodes. Topics and groups
	// that it may not describe are left out in any case.
	Restricted bool `json:"restricted,omitempty"`
	// SinceMs is when this history has begun.
	SinceMs int64 `json:"since_ms"`
	Gaps    []Gap `json:"gaps,omitempty"`
	// Acknowledged is the value of AcknowledgedSetting.
	Acknowledged []string `json:"acknowledged,omitempty"`
	// Events have to go through Merge.
	Events []Event `json:"events,omitempty"`
}

// Gap is a time after Answer.SinceMs for which something may be missing.
type Gap struct {
	FromMs int64 `json:"from_ms"`
	ToMs   int64 `json:"to_ms"`
	// Of names the part of the history, such as "groups".
	Of  string `json:"of"`
	Why string `json:"why"`
}

// Covers reports whether the query asks for some of the time from fromMs to toMs.
func (q *Query) Covers(fromMs, toMs int64) bool {
	return toMs >= q.FromMs && (q.ToMs == 0 || fromMs <= q.ToMs)
}

// Select returns the part of an event that the query asks for.
func (q *Query) Select(e Event) (Event, bool) {
	switch {
	case !q.Covers(e.AtMs, e.AtMs+e.TookMs) && (!q.AllFindings || !e.Kind.IsFinding()),
		len(q.Kinds) > 0 && !slices.Contains(q.Kinds, e.Kind),
		q.Group != "" && e.Group != "" && e.Group != q.Group:
		return Event{}, false
	}
	ok := true
	if len(q.Topics) > 0 {
		e, ok = e.Only(func(topic string) bool { return slices.Contains(q.Topics, topic) })
	}
	if ok && len(q.GroupTopics) > 0 && e.Group == "" {
		e, ok = e.Only(func(topic string) bool { return slices.Contains(q.GroupTopics, topic) })
	}
	if q.Brief {
		e = e.brief()
	}
	return e, ok
}

// Only returns the event with some of its topics. It returns false if it had topics, and none is left.
func (e *Event) Only(keep func(topic string) bool) (Event, bool) {
	part := *e
	part.Topics = slices.DeleteFunc(slices.Clone(e.Topics), func(t Topic) bool { return !keep(t.Name) })
	return part, len(part.Topics) > 0 || len(e.Topics) == 0
}

// Request returns a request that asks q.
func (q *Query) Request() *kmsg.DescribeClusterRequest { return jsonfield.Ask(Tag, q) }

// Asked returns the query of a request, if it has one that can be read.
func Asked(req *kmsg.DescribeClusterRequest) (q Query, ok bool) {
	ok = jsonfield.Read(&req.UnknownTags, Tag, maxQueryBytes, &q)
	return q, ok
}

// AddTo puts the answer into a response.
func (a *Answer) AddTo(resp *kmsg.DescribeClusterResponse) {
	resp.UnknownTags.Set(Tag, jsonfield.Encode(a))
}

// In returns the answer in a response. Answer.Error becomes an error.
func In(resp *kmsg.DescribeClusterResponse) (a Answer, err error) {
	err = jsonfield.Answer(resp, Tag, maxAnswerBytes, &a, ErrNotKept)
	if err == nil && a.Error != "" {
		err = errors.New(a.Error)
	}
	return a, err
}
