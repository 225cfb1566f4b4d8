package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/denials"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
)

// ErrNotKept is the error of a cluster that remembers no decisions, such as Apache Kafka.
var ErrNotKept = errors.New("it keeps no record of its decisions")

// ask puts a question to whichever broker takes the request.
func ask(ctx context.Context, to kmsg.Requestor, q denials.Question) (denials.Answer, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(denials.QuestionTag, q.Bytes())
	resp, err := req.RequestWith(ctx, to)
	if cluster.Unsupported(err) {
		return denials.Answer{}, ErrNotKept
	}
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return denials.Answer{}, err
	}
	value, told := apis.FindTag(&resp.UnknownTags, denials.QuestionTag)
	if !told {
		return denials.Answer{}, ErrNotKept
	}
	a, err := denials.ParseAnswer(value)
	if err == nil && a.Problem != "" {
		err = errors.New(a.Problem)
	}
	return a, err
}

// broker sends requests to one broker.
type broker struct {
	r  *cluster.Reader
	id int32
}

// Request implements kmsg.Requestor.
func (b broker) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return b.r.Ask(ctx, b.id, req)
}

// askAll asks every node: the brokers themselves, and the controllers through a broker. A node that
// does not answer is a gap, and so is one that is fenced. what names the subject in a gap.
func askAll(ctx context.Context, r *cluster.Reader, q denials.Question, what string) (cover.Reading[[]denials.Answer], error) {
	var none cover.Reading[[]denials.Answer]
	nodes, err := r.Nodes(ctx)
	if err != nil {
		return none, cluster.Failed(err, "read %s", what)
	}
	answers, failed := map[int32]denials.Answer{}, map[int32]error{}
	round := func(ids []int32, ask func(id int32) (denials.Answer, error)) {
		type result struct {
			denials.Answer
			err error
		}
		for i, got := range cluster.Each(ids, func(id int32) result { a, err := ask(id); return result{a, err} }) {
			if got.err == nil && got.Node != ids[i] {
				got.err = fmt.Errorf("node %d answers at its address", got.Node)
			}
			if failed[ids[i]] = got.err; got.err == nil {
				answers[ids[i]] = got.Answer
				delete(failed, ids[i])
			}
		}
	}
	q.Node = denials.Self
	round(nodes.IDs(), func(id int32) (denials.Answer, error) { return ask(ctx, broker{r, id}, q) })
	if len(answers) == 0 && len(failed) > 0 && errors.Is(failed[nodes.IDs()[0]], ErrNotKept) {
		return none, cluster.Failed(ErrNotKept, "read %s of the cluster", what)
	}
	fenced, gaps := r.Fenced(ctx).Seen()
	for _, b := range fenced {
		if _, answered := answers[b.ID]; !answered {
			failed[b.ID] = errors.New("the broker is fenced")
		}
	}
	if len(answers) == 0 {
		gaps = append(gaps, cover.Gap{Cause: cover.Silent, What: what + " of the controllers", Why: "no broker has answered"})
	} else {
		via := slices.Min(slices.Collect(maps.Keys(answers)))
		others := slices.DeleteFunc(slices.Clone(answers[via].Controllers), func(id int32) bool { _, ok := answers[id]; return ok })
		round(others, func(id int32) (denials.Answer, error) {
			passed := q
			passed.Node = id
			return ask(ctx, broker{r, via}, passed)
		})
	}
	for _, id := range slices.Sorted(maps.Keys(failed)) {
		gaps = append(gaps, cluster.GapOf(fmt.Sprintf("%s of node %d", what, id), failed[id]))
	}
	byNode := slices.SortedFunc(maps.Values(answers), func(a, b denials.Answer) int { return cmp.Compare(a.Node, b.Node) })
	if len(byNode) > 0 && !slices.ContainsFunc(byNode, func(a denials.Answer) bool { return a.Enabled }) {
		return none, &cluster.Error{What: "read " + what, Err: kerr.SecurityDisabled, Message: "the cluster has no authorizer", Fix: needsAuthorizer}
	}
	return cover.Of(byNode, gaps...), nil
}

// Node tells how much one node has seen.
type Node struct {
	ID int32 `json:"id"`
	// RunningMs is how long it has run, and ObservedMs how much of that in observe mode. It remembers nothing older.
	RunningMs  int64 `json:"running_ms"`
	ObservedMs int64 `json:"observed_ms"`
	Observing  bool  `json:"observing"`
	Overflowed bool  `json:"overflowed"`
}

func nodeOf(a denials.Answer) Node {
	return Node{ID: a.Node, RunningMs: a.RunningMs, ObservedMs: a.ObservedMs, Observing: a.Observing, Overflowed: a.Overflowed}
}
