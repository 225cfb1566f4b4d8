package log

import (
	events "github.com/tidemark-io/tidemark/internal/extension/history"
	"github.com/tidemark-io/tidemark/internal/extension/history/note"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// TellRetention tells the history that retention has removed the offsets [from, end).
func (l *Log) TellRetention(from, end int64) {
	l.tell(events.RecordsDeleted, events.ByRetention, from, end)
}

// tellLostEnd tells the history of a log that ends too early, unless another node may have the rest.
func (l *Log) tellLostEnd(reached int64) {
	if l.home.m.o.Alone {
		l.tell(events.Lost, "its log ends below an offset that it had reached", l.end.Load(), reached)
	}
}

func (l *Log) tell(kind events.Kind, text string, from, end int64) {
	if from < end {
		tp := types.TopicIDPartition{TopicID: l.TopicID(), Topic: l.tp.Topic, Partition: l.tp.Partition}
		note.Tell(l.home.logger, note.Removal(kind, text, tp, from, end))
	}
}
