package handlers

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/history"
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
)

// AcknowledgedLosses returns the ids of the losses that somebody has acknowledged.
func AcknowledgedLosses(im *image.Image) []string {
	ids, _ := im.Configs.Value(image.ResourceBroker, "", history.AcknowledgedSetting)
	return config.SplitList(ids)
}

// addUnstoredLosses adds those that are only in memory, as with a full disk. They raise the alert, so people must be able
// to see and to acknowledge them. Their topics are unknown.
func addUnstoredLosses(a *history.Answer, q *history.Query, inMemory []history.Event) {
	if !q.Events || len(q.Topics) > 0 {
		return
	}
	for _, loss := range inMemory {
		isSame := func(e history.Event) bool { return e.Kind == loss.Kind && e.Key == loss.Key }
		if _, asked := q.Select(loss); asked && !slices.ContainsFunc(a.Events, isSame) {
			a.Events = append(a.Events, loss)
		}
	}
}
