package produce

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/messages"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// refusingMirror returns the settings of a topic if it is a mirror, and refusal is an error that a mirror gives to
// producers. The broker's answer has the reason too, but franz-go keeps only the code.
func refusingMirror(ctx context.Context, a *app.App, topic string, refusal error) (none mirroring.Settings) {
	if !errors.Is(refusal, kerr.PolicyViolation) && !errors.Is(refusal, kerr.NotEnoughReplicas) {
		return none
	}
	from, err := a.Reader(ctx)
	if err != nil {
		return none
	}
	defer from.Close()
	ctx, cancel := a.Request(ctx)
	defer cancel()
	settings, _ := from.Settings(ctx, cluster.OfTopic(topic), mirroring.SettingNames()...) // a producer may lack the right
	values := map[string]string{}
	for _, s := range settings {
		values[s.Name] = s.Text()
	}
	mirror, err := mirroring.ParseSettings(values)
	if err != nil {
		return none
	}
	return mirror
}

// explainRefusal returns the error for records that were not written.
func explainRefusal(refusal error, topic string, failed int64, mirror mirroring.Settings) error {
	explain := func(reason string) *app.Error {
		return app.Explain(refusal, reason, "write to %s (%s not written)", topic, words.Of(failed, "record"))
	}
	isMirror := fmt.Sprintf("topic %s is a mirror of %s", topic, mirror.Source)
	switch {
	case mirror.State == mirroring.Switching || mirror.State == mirroring.Stopped:
		return explain(isMirror+", and is about to be promoted").
			Fix("try again after the promotion; see \"tidemark mirror status %s\"", mirror.Source)
	case mirror.IsMirror():
		return explain(isMirror + ", and takes no records until it is promoted").Fix("write to the source")
	case errors.Is(refusal, kerr.PolicyViolation):
		return explain("").Fix("if the topic is a mirror, write to its source; see \"tidemark topic describe %s\"", topic)
	case errors.Is(refusal, kerr.UnknownTopicOrPartition):
		return explain("").Fix("create it with \"tidemark topic create %s\"", topic)
	}
	return explain("")
}

// explainPlanRefusal returns the error for copies that the cluster would not take. Only an import has flags against that.
func explainPlanRefusal(refusal error, imports bool) error {
	e := app.Refused("nothing was written: %w", refusal)
	switch {
	case imports && errors.Is(refusal, messages.ErrNeedsPartitions):
		return e.Fix("add --repartition to let the keys choose, or run \"tidemark topic grow\" first")
	case imports && errors.Is(refusal, messages.ErrNeedsTimestamps):
		return e.Fix("add --new-timestamps")
	}
	return e
}
