package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/client/logbounds"
)

// shareType is the type of a share group (KIP-932).
const shareType = "share"

// ErrShareGroup means that a group reads records without commits.
var ErrShareGroup = errors.New("it is a share group, and what waits for one is not counted")

// OnlyCoordinates reports whether the members of a group with a protocol type are known to read
// nothing through it. Workers of Kafka Connect and schema registries only divide their work.
func OnlyCoordinates(protocolType string) bool {
	return protocolType == "connect" || protocolType == "sr"
}

// FlagForeign sets Err in each group that may read one of the topics, or any topic for nil, in a
// way that its commits do not show. ReadGroups returns such a group as if nothing waited for it.
func (r *Reader) FlagForeign(ctx context.Context, groups []Group, topics []string) {
	lists := map[int32]answer[[]Listed]{}
	for i := range groups {
		g := &groups[i]
		switch {
		case g.Err != nil, g.DescribeErr != nil, len(g.Commits) > 0:
		case g.Type == "": // either it does not exist, or no request describes its type
			if _, asked := lists[g.Coordinator]; !asked {
				lists[g.Coordinator] = r.groupsOf(ctx, g.Coordinator)
			}
			list := lists[g.Coordinator]
			if at := slices.IndexFunc(list.value, func(l Listed) bool { return l.Name == g.Name }); at >= 0 {
				g.Err = r.foreignType(ctx, list.value[at], topics)
			} else {
				g.Err = list.err
			}
		case g.Type == Classic && len(g.Members) > 0 && g.ProtocolType != "consumer" && !OnlyCoordinates(g.ProtocolType):
			g.Err = fmt.Errorf("it has no commits, and its protocol %.40q does not tell what its members read", g.ProtocolType)
		}
	}
}

// foreignType returns an error if the type of a group hides what it reads of the topics.
func (r *Reader) foreignType(ctx context.Context, g Listed, topics []string) error {
	switch g.Type {
	case "", Classic, Consumer, Streams: // it was created after it had been described
		return nil
	case shareType:
		if topics == nil {
			return ErrShareGroup
		}
		return r.shares(ctx, g, topics)
	}
	return fmt.Errorf("groups of the type %.40q cannot be read", g.Type)
}

// shares returns ErrShareGroup if a share group has offsets in one of the topics.
func (r *Reader) shares(ctx context.Context, g Listed, topics []string) error {
	req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	req.Groups = []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: g.Name}} // no topics means all
	resp, err := r.Ask(ctx, g.Coordinator, req)
	if err != nil {
		return fmt.Errorf("the topics of the share group: %w", err)
	}
	groups := resp.(*kmsg.DescribeShareGroupOffsetsResponse).Groups
	if len(groups) == 0 {
		return logbounds.ErrNoAnswer
	}
	if slices.ContainsFunc(groups[0].Topics, func(t kmsg.DescribeShareGroupOffsetsResponseGroupTopic) bool { return slices.Contains(topics, t.Topic) }) {
		return ErrShareGroup
	}
	return kerr.ErrorForCode(groups[0].ErrorCode)
}
