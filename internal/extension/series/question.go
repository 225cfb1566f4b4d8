package series

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/history"
	"github.com/tidemark-io/tidemark/internal/extension/jsonfield"
)

const (
	// Tag is the tagged field of DescribeCluster that has a Question or an Answer, as JSON.
	Tag = 10_170
	// MaxGroups limits the groups of a question.
	MaxGroups = 1000

	maxQuestionBytes = 1 << 20
	maxAnswerBytes   = 32 << 20
)

// Question selects series. With Groups it asks for theirs, in all topics or in Topic. Without, it asks for the one
// series of Topic, or for the sum of all topics that are not internal.
type Question struct {
	Groups []string `json:"groups,omitempty"`
	Topic  string   `json:"topic,omitempty"`
	FromMs int64    `json:"from_ms,omitempty"`
	ToMs   int64    `json:"to_ms,omitempty"` // 0: until now
	// StepMs lets points be joined up to this length. They are longer if only such are left, or if there are too many.
	StepMs int64 `json:"step_ms,omitempty"`
	// Standing asks for the present state of the Groups instead of their points. That reads no file.
	Standing bool `json:"standing,omitempty"`
}

// Answer is what one node or recorder has, of what the asker may describe.
type Answer struct {
	Node   int32    `json:"node"`
	Series []Series `json:"series,omitempty"`
	// Denied is true if the asker may not describe a group or the topic that the question names.
	Denied bool `json:"denied,omitempty"`
	// Problem tells why points may be missing.
	Problem string `json:"problem,omitempty"`
}

// Request returns a request that asks q.
func (q Question) Request() *kmsg.DescribeClusterRequest { return jsonfield.Ask(Tag, q) }

// Asked returns the question of a request, if it has one that can be read.
func Asked(req *kmsg.DescribeClusterRequest) (q Question, ok bool) {
	ok = jsonfield.Read(&req.UnknownTags, Tag, maxQuestionBytes, &q) && len(q.Groups) <= MaxGroups
	return q, ok
}

// AddTo puts the answer into a response.
func (a Answer) AddTo(resp *kmsg.DescribeClusterResponse) {
	resp.UnknownTags.Set(Tag, jsonfield.Encode(a))
}

// In returns the answer in a response.
func In(resp *kmsg.DescribeClusterResponse) (a Answer, err error) {
	err = jsonfield.Answer(resp, Tag, maxAnswerBytes, &a, history.ErrNotKept)
	for _, s := range a.Series {
		for i := range s.Points {
			p := &s.Points[i]
			p.PeakLag = max(p.PeakLag, p.Lag) // an older node sends no peak
		}
	}
	return a, err
}
