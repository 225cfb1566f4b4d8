package quorumcontroller

import (
	"context"
	"log/slog"

	"github.com/tidemark-io/tidemark/internal/extension/history/emit"
	"github.com/tidemark-io/tidemark/internal/node/metadata/controller"
)

// logEvents writes a line for each broker that a command fences or unfences, and one for all its
// changes of leaders and ISRs. offset is that of its first record.
func (s *Shell) logEvents(e controller.Events, offset int64) {
	for _, f := range e.Fenced {
		action := emit.FenceBroker
		if f.Planned {
			action = emit.Routine
		}
		s.logAt(!f.Planned, "fencing a broker", slog.Int("broker", int(f.Broker)), slog.String("reason", f.Reason), slog.Any("action", action))
	}
	for _, id := range e.Unfenced {
		s.log.Info("unfencing a broker", "broker", id)
	}
	for _, ev := range e.Evicted {
		s.log.Warn("removing failed replicas of a broker from their ISRs", "broker", ev.Broker, "reason", ev.Reason)
	}
	if e.Partitions == 0 {
		return
	}
	attrs := []slog.Attr{slog.Int("partitions", e.Partitions), slog.String("first", e.First)}
	tally := func(key string, t controller.Tally) {
		if len(t) > 0 {
			attrs = append(attrs, slog.String(key, t.String()))
		}
	}
	count := func(key string, n int) {
		if n > 0 {
			attrs = append(attrs, slog.Int(key, n))
		}
	}
	tally("leftISR", e.LeftISR)
	tally("joinedISR", e.JoinedISR)
	tally("elected", e.Elected)
	count("withoutLeader", e.Leaderless)
	count("uncleanElections", e.Unclean)
	s.logAt(e.Unclean > 0, "changing leaders and in-sync replicas", append(attrs, slog.Int64("offset", offset))...)
}

func (s *Shell) logAt(warning bool, msg string, attrs ...slog.Attr) {
	level := slog.LevelInfo
	if warning {
		level = slog.LevelWarn
	}
	s.log.LogAttrs(context.Background(), level, msg, attrs...)
}
