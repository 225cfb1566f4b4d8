package world

import (
	"context"
	"log/slog"
)

// recoveryLog keeps the warnings of the recovery of a copied disk. They get into the story only if its check fails.
type recoveryLog struct{ lines []string }

func (*recoveryLog) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelWarn }

func (l *recoveryLog) Handle(_ context.Context, r slog.Record) error {
	line := r.Message
	for attr := range r.Attrs {
		line += " " + attr.String()
	}
	l.lines = append(l.lines, line)
	return nil
}

func (l *recoveryLog) WithAttrs([]slog.Attr) slog.Handler { return l }

func (l *recoveryLog) WithGroup(string) slog.Handler { return l }
