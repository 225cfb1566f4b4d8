package telemetry

import (
	"fmt"
	"io"
	"log/slog"
	"strings"
)

// logLevels are Kafka's levels (LogLevelConfig), the most talkative first. Nothing is logged at TRACE or FATAL.
var logLevels = []struct {
	name  string
	level slog.Level
}{
	{"TRACE", slog.LevelDebug - 4}, {"DEBUG", slog.LevelDebug}, {"INFO", slog.LevelInfo},
	{"WARN", slog.LevelWarn}, {"ERROR", slog.LevelError}, {"FATAL", slog.LevelError + 4},
}

// ParseLogLevel returns the level with one of Kafka's names, in upper or lower case.
func ParseLogLevel(name string) (slog.Level, bool) {
	for _, l := range logLevels {
		if strings.EqualFold(l.name, strings.TrimSpace(name)) {
			return l.level, true
		}
	}
	return slog.LevelInfo, false
}

// LogLevelName returns Kafka's name of a level.
func LogLevelName(level slog.Level) string {
	for _, l := range logLevels {
		if level <= l.level {
			return l.name
		}
	}
	return "FATAL"
}

// NewLogger returns the log of a node: lines of text, or with asJSON one object in each line.
func NewLogger(to io.Writer, level slog.Leveler, asJSON bool) *slog.Logger {
	if asJSON {
		return slog.New(slog.NewJSONHandler(to, &slog.HandlerOptions{Level: level, ReplaceAttr: asInText}))
	}
	return slog.New(slog.NewTextHandler(to, &slog.HandlerOptions{Level: level}))
}

// asInText writes all but numbers, booleans and times as the text form does. Left to itself, the JSON form would show
// an id as 16 numbers, a duration in nanoseconds, and the fields that a String method leaves out on purpose.
func asInText(_ []string, a slog.Attr) slog.Attr {
	switch a.Value.Kind() {
	case slog.KindDuration:
		return slog.String(a.Key, a.Value.String())
	case slog.KindAny:
		return slog.String(a.Key, fmt.Sprintf("%+v", a.Value.Any()))
	default:
		return a
	}
}
