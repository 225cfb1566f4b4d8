package cluster

import (
	"context"
	"fmt"
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/extension/tiering"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/ops/logstate"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// maxLogsShown is how many troubled logs are named among the problems, and among the warnings.
const maxLogsShown = 5

// troubledLog is a partition with trouble that its replicas and their disks do not show.
type troubledLog struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	logstate.State
}

// readTroubledLogs reads the states of mirrors and tiered topics. It leaves out what the reports of the brokers name already.
func readTroubledLogs(ctx context.Context, from *cluster.Reader) cover.Reading[[]troubledLog] {
	var troubled []troubledLog
	names, err := from.TopicNames(ctx)
	if err != nil {
		return cover.Of(troubled, cluster.GapOf("the states of the logs", err))
	}
	logs, unread := cover.Seen(from.Bounds(ctx, mirroredOrTiered(ctx, from, names)...))
	states, untold := cover.Seen(from.LogStates(ctx, logs))
	for _, at := range states.Partitions() {
		log := logstate.Log{Mirror: states[at].Mirror, Tier: states[at].Tier}
		state := log.State()
		uploads := logstate.TierTroubleOf(log.Tier)
		switch {
		case state.NeedsAttention(), log.Obstructed():
		case uploads.Text != "":
			state.Text = "is tiered, and " + uploads.Text
			state.Fix = uploads.Fix
		default:
			continue
		}
		troubled = append(troubled, troubledLog{at.Topic, at.Partition, state})
	}
	return cover.Of(troubled, append(unread, untold...)...)
}

// mirroredOrTiered leaves out the topics whose settings show that they are neither, so that their leaders need not be asked.
func mirroredOrTiered(ctx context.Context, from *cluster.Reader, topics []string) []string {
	settings, unread := cover.Seen(from.TopicSettings(ctx, topics, mirroring.StateSetting, tiering.IDSetting))
	isSet := func(s cluster.Setting) bool { return s.Value != nil && *s.Value != "" }
	return slices.DeleteFunc(topics, func(topic string) bool {
		known := len(unread) == 0 || settings[topic] != nil
		return known && !slices.ContainsFunc(settings[topic], isSet)
	})
}

// logSentences names the logs that need attention, or else the others.
func logSentences(logs []troubledLog, needAttention bool) []string {
	var sentences []string
	for _, l := range logs {
		if l.NeedsAttention() == needAttention {
			sentences = append(sentences, fmt.Sprintf("%s/%d %s; %s", l.Topic, l.Partition, l.Text, l.Fix))
		}
	}
	if more := len(sentences) - maxLogsShown; more > 0 {
		return append(sentences[:maxLogsShown], words.Of(more, "other partition")+" with such trouble (the JSON output lists them)")
	}
	return sentences
}
