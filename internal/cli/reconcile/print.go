package reconcile

import (
	"fmt"
	"strings"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/reconcile"
	"github.com/tidemark-io/tidemark/internal/ops/reconcile/match"
	"github.com/tidemark-io/tidemark/internal/ops/words"
)

func row(a *app.App, name string, n int64, format string, args ...any) {
	a.Printf("  %-10s %13s  %s\n", name, words.Count(n), fmt.Sprintf(format, args...))
}

func showLedgers(a *app.App, o options, r reconcile.Result) error {
	if a.JSON() {
		if err := a.Emit(r); err != nil {
			return err
		}
		return conclude(r.Topic, r.Classes)
	}
	a.Printf("%s: %s, ids from %s\n", r.Topic, searched(r.Spans), o.id)
	if len(o.sent) > 0 {
		row(a, "sent", r.Acked+r.Rejected+r.Unknown, "%s acknowledged, %s refused, %s without an answer", words.Count(r.Acked), words.Count(r.Rejected), words.Count(r.Unknown))
	}
	more := ""
	if r.NoID > 0 {
		more += fmt.Sprintf(", %s records have no id", words.Count(r.NoID))
	}
	if r.Unlisted > 0 {
		more += fmt.Sprintf(", %s ids are not in the sender's ledger", words.Count(r.Unlisted))
	}
	row(a, "log", r.Records, "records of %s ids%s", words.Count(r.IDs), more)
	if o.group != "" {
		row(a, "consumer", r.Passed, "records passed by %s, %s left", o.group, words.Count(r.Records-r.Passed))
	}
	if len(o.effects) > 0 {
		row(a, "effects", r.Done+r.Count(match.NoRecord), "done, %s quarantined", words.Count(r.Quarantined))
	}
	showClasses(a, r.Classes)
	if r.Records > 0 && r.Records == r.NoID {
		return app.Inconclusive("no record of %s has an id in %s", r.Topic, o.id).Fix("say where it is with --id header:NAME, key or json:FIELD")
	}
	return conclude(r.Topic, r.Classes)
}

// maxSpans bounds the partitions that are listed.
const maxSpans = 6

func searched(spans []reconcile.Span) string {
	var parts []string
	for _, s := range spans[:min(len(spans), maxSpans)] {
		parts = append(parts, fmt.Sprintf("%d: %d to %d", s.Partition, s.First, s.End))
	}
	text := strings.Join(parts, "; ")
	if n := len(spans) - maxSpans; n > 0 {
		text += fmt.Sprintf("; and %d more", n)
	}
	return "offsets of partition " + text
}

func showClasses(a *app.App, classes []match.Class) {
	for _, c := range classes {
		a.Printf("%-13s %s\n", c.Word, words.Count(c.Count))
		for _, e := range c.First {
			a.Printf("  %s: %s\n", e.ID, e.Note)
		}
		if left := c.Count - int64(len(c.First)); left > 0 && len(c.First) > 0 {
			a.Printf("  and %s more\n", words.Count(left))
		}
	}
}

func showPair(a *app.App, topic, newer string, r match.PairReport) error {
	if a.JSON() {
		if err := a.Emit(map[string]any{"old": topic, "new": newer, "result": r}); err != nil {
			return err
		}
		return conclude(topic, r.Classes)
	}
	row(a, topic, r.OldRecords, "records")
	row(a, newer, r.NewRecords, "records; %s events are in both", words.Count(r.Both))
	showClasses(a, r.Classes)
	return conclude(topic, r.Classes)
}

func showKeys(a *app.App, topic string, r match.KeysReport) error {
	if a.JSON() {
		if err := a.Emit(map[string]any{"topic": topic, "result": r}); err != nil {
			return err
		}
		return conclude(topic, r.Classes)
	}
	row(a, "log", r.Live, "keys with a value, in %s records", words.Count(r.Records))
	row(a, "cache", r.Cached, "keys")
	showClasses(a, r.Classes)
	return conclude(topic, r.Classes)
}

// hints says what to do about a class.
var hints = map[match.Word]string{
	match.Lost:         "send the lost events again with their ids",
	match.Refused:      "treat these events as sent",
	match.NoEffect:     "apply them by hand, or deliver them again with \"tidemark group reset\" and an inbox that skips the others",
	match.NoRecord:     "the effects stay; other consumers of the topic miss these events",
	match.SecondEffect: "undo one of the effects, and apply events only with an inbox (docs/effects.md)",
	match.Disorder:     "check the entities, and make the version a condition of the update (docs/effects.md)",
	match.OnlyOld:      "publish them to the new topic before consumers move there",
	match.StaleKey:     "delete these keys from the cache, or build it again",
	match.MissingKey:   "load these keys, or build the cache again",
}

// conclude returns the error for the exit code.
func conclude(topic string, classes []match.Class) error {
	for _, level := range []match.Level{match.Finding, match.Open} {
		var parts []string
		hint := ""
		for _, c := range classes {
			if c.Word.Level() == level {
				if parts = append(parts, fmt.Sprintf("%s %s", c.Word, words.Count(c.Count))); hint == "" {
					hint = hints[c.Word]
				}
			}
		}
		text := topic + ": " + strings.Join(parts, ", ")
		switch {
		case len(parts) == 0:
		case level == match.Finding:
			return app.Finding("%s", text).Fix("%s", hint)
		default:
			return app.Inconclusive("%s", text).Fix("run it again later")
		}
	}
	return nil
}
