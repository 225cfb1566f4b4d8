package groups

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/ops/attempt"
	"github.com/tidemark-io/tidemark/internal/ops/survey"
)

// A cluster has no coordinator while it creates __consumer_offsets or elects a leader, and
// franz-go does not ask again for an admin request.
const (
	coordinatorRetries = 20
	coordinatorBackoff = 250 * time.Millisecond
)

// Load describes a group of either type. It sends the KIP-848 request first, because the
// classic request may return a running KIP-848 group as dead (case C034).
func Load(ctx context.Context, cl *kgo.Client, name string) (View, error) {
	v, err := askConsumer(ctx, cl, name)
	for try := 0; try < coordinatorRetries && errors.Is(err, kerr.CoordinatorNotAvailable) && ctx.Err() == nil; try++ {
		select {
		case <-time.After(coordinatorBackoff):
			v, err = askConsumer(ctx, cl, name)
		case <-ctx.Done():
		}
	}
	if err == nil {
		return v, nil
	}
	if !errors.Is(err, kerr.GroupIDNotFound) && !errors.Is(err, kerr.UnsupportedVersion) && !unsupported(err) {
		return View{}, attempt.Failed(err, "describe group %s", name)
	}
	classic, err := kadm.NewClient(cl).DescribeGroups(ctx, name)
	if err != nil {
		return View{}, attempt.Failed(err, "describe group %s", name)
	}
	g, ok := classic[name]
	if ok && g.Err == nil && g.State != "Dead" {
		return fromClassic(g), nil
	}
	if ok && g.Err != nil && !errors.Is(g.Err, kerr.GroupIDNotFound) {
		return View{}, &attempt.Error{What: "describe group " + name, Err: g.Err, Message: g.ErrMessage}
	}
	return View{}, absent(ctx, cl, name)
}

// askConsumer describes a KIP-848 group.
func askConsumer(ctx context.Context, cl *kgo.Client, name string) (View, error) {
	req := kmsg.NewPtrConsumerGroupDescribeRequest()
	req.Groups = []string{name}
	for _, shard := range cl.RequestSharded(ctx, req) {
		if shard.Err != nil {
			return View{}, shard.Err
		}
		for _, g := range shard.Resp.(*kmsg.ConsumerGroupDescribeResponse).Groups {
			if err := kerr.ErrorForCode(g.ErrorCode); err != nil {
				return View{}, err
			}
			if err := nameTopics(ctx, cl, &g); err != nil {
				return View{}, err
			}
			return fromConsumer(g, shard.Meta.NodeID), nil
		}
	}
	return View{}, kerr.GroupIDNotFound
}

// nameTopics adds the names of topics for which the answer has only ids.
func nameTopics(ctx context.Context, cl *kgo.Client, g *kmsg.ConsumerGroupDescribeResponseGroup) error {
	var names map[kadm.TopicID]string
	for i := range g.Members {
		m := &g.Members[i]
		for _, list := range [][]kmsg.AssignmentTopicPartition{m.Assignment.TopicPartitions, m.TargetAssignment.TopicPartitions} {
			for j := range list {
				if list[j].Topic != "" {
					continue
				}
				if names == nil {
					topics, err := kadm.NewClient(cl).ListTopicsWithInternal(ctx)
					if err != nil {
						return err
					}
					names = map[kadm.TopicID]string{}
					for _, t := range topics {
						names[t.ID] = t.Topic
					}
				}
				list[j].Topic = names[list[j].TopicID]
			}
		}
	}
	return nil
}

// unsupported reports whether the cluster is too old for a request. franz-go does not
// export its error for that.
func unsupported(err error) bool {
	return strings.Contains(err.Error(), "broker is too old")
}

// absent explains why neither request knows a group: it has another type, or it does not
// exist.
func absent(ctx context.Context, cl *kgo.Client, name string) error {
	groups, _ := survey.List(ctx, kadm.NewClient(cl), nil) // ignore brokers that do not answer
	if g, ok := groups[name]; ok {
		return &attempt.Error{
			What: "describe group " + name, Err: fmt.Errorf("it is a %s group in state %s", g.GroupType, g.State),
			Fix: "only classic and consumer groups can be described here",
		}
	}
	return attempt.Failed(kerr.GroupIDNotFound, "describe group %s", name)
}
