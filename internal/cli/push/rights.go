package push

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/consumer"
	"github.com/tidemark-io/tidemark/internal/cli/app"
)

// checkTopics finds a misspelt topic or a missing right now, and not at the first bad record.
func checkTopics(ctx context.Context, a *app.App, c consumer.Config) error {
	from, err := a.Reader(ctx)
	if err != nil {
		return err
	}
	defer from.Close()
	topics := slices.Clone(c.Topics)
	if c.QuarantineTopic != "" {
		topics = append(topics, c.QuarantineTopic)
	}
	ctx, cancel := a.Request(ctx)
	defer cancel()
	rights, err := from.RightsOn(ctx, topics...)
	if err != nil {
		return app.Explain(err, "", "look for the topics")
	}
	var lacks []error
	for _, t := range rights {
		isQuarantine := t.Topic == c.QuarantineTopic
		needed, right := kmsg.ACLOperationRead, "Read"
		if isQuarantine {
			needed, right = kmsg.ACLOperationWrite, "Write"
		}
		switch {
		case t.Lacks(needed):
			lacks = append(lacks, lacking(right, "topic", t.Topic))
		case errors.Is(t.Err, kerr.UnknownTopicOrPartition) && !isQuarantine, errors.Is(t.Err, kerr.InvalidTopicException):
			return app.Explain(t.Err, "", "topic %s", t.Topic)
		}
	}
	if len(lacks) > 0 {
		return app.Failed("%w", errors.Join(lacks...)).Fix(grantHint)
	}
	return nil
}

const grantHint = `push needs Read on its topics and its group, and Write on its quarantine topic; see "tidemark acl --help"`

func lacking(right, kind, name string) *app.Error {
	return app.Failed("the user lacks the ACL %s on %s %s", right, kind, name).Fix(grantHint)
}

// denial returns the right whose lack has caused an event, or nil.
func denial(e consumer.Event, c consumer.Config) *app.Error {
	switch {
	case errors.Is(e.Err, kerr.GroupAuthorizationFailed):
		return lacking("Read", "group", c.Group)
	case !errors.Is(e.Err, kerr.TopicAuthorizationFailed):
		return nil
	case e.Kind == consumer.EventQuarantineHeld:
		return lacking("Write", "topic", c.QuarantineTopic)
	case e.Topic != "":
		return lacking("Read", "topic", e.Topic)
	}
	return nil
}
