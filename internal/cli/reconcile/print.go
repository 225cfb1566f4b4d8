package reconcile

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/ops/reconcile"
	"github.com/tidemark-io/tidemark/internal/ops/reconcile/match"
	"github.com/tidemark-io/tidemark/internal/ops/source"
	"github.com/tidemark-io/tidemark/internal/text/moment"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

func row(a *app.App, name string, n int64, format string, args ...any) {
	a.Printf("  %-10s %13s  %s\n", name, words.Count(n), fmt.Sprintf(format, args...))
}

func ledgersEnding(a *app.App, o reconcile.Options, r reconcile.Result) app.Ending {
	json := struct {
		reconcile.Result
		app.Judged
		FromMs int64 `json:"from_ms,omitempty"`
	}{r, app.JudgedBy(r.Verdict), o.SinceMs}
	e := ending(a, r.Topic, r.Classes, r.Verdict, json, func() {
		showLedgers(a, o, r)
		if o.Group == "" && r.Count(match.InHand) > 0 {
			a.Note("note: without --group, a record that the consumer has skipped is IN HAND too. With it, that record is NO EFFECT")
		}
	})
	if r.OfQueue && e.Fix == hints[match.NoEffect] {
		e.Fix = fmt.Sprintf(deliverAgain, "queue")
	}
	return e
}

func showLedgers(a *app.App, o reconcile.Options, r reconcile.Result) {
	a.Printf("%s: %s, ids from %s\n", r.Topic, searched(r.Spans), o.IDPlace)
	showTime(a, o.SinceMs)
	if len(o.Sent) > 0 {
		refused := words.Count(r.Rejected) + " refused"
		if r.AfterAppend > 0 {
			refused += " before the append and " + words.Count(r.AfterAppend) + " after it"
		}
		row(a, "sent", r.Acked+r.Rejected+r.Unknown, "%s acknowledged, %s, %s without an answer", words.Count(r.Acked), refused, words.Count(r.Unknown-r.AfterAppend))
	}
	more := ""
	if r.NoID > 0 {
		more += fmt.Sprintf(", %s without an id", words.Of(r.NoID, "record"))
	}
	if r.Unlisted > 0 {
		more += fmt.Sprintf(", %s not in the sender's ledger", words.Of(r.Unlisted, "id"))
	}
	row(a, "log", r.Records, "records of %s ids%s", words.Count(r.IDs), more)
	if q := r.Sequences; q != nil && q.HolesChecked {
		row(a, "entities", q.Entities, "checked for their order and for skipped numbers")
	} else if q != nil {
		row(a, "entities", q.Entities, "checked for their order alone, because compaction or the sender may skip numbers")
	}
	if r.Removed > 0 {
		unchecked := ""
		if len(o.Effects) == 0 {
			unchecked = ", and were not compared"
		}
		row(a, "removed", r.Removed, "events of the ledgers are below the log start%s", unchecked)
	}
	if o.Group != "" {
		row(a, "consumer", r.Passed, "records passed by %s, %s left", o.Group, words.Count(r.Records-r.Passed))
	}
	if len(o.Effects) > 0 {
		row(a, "effects", r.Done+r.Count(match.NoRecord), "done, %s quarantined", words.Count(r.Quarantined))
	}
	if r.Pruned > 0 {
		row(a, "pruned", r.Pruned, "more were done, and the inbox has forgotten them")
	}
	if r.Earlier > 0 {
		row(a, "left out", r.Earlier, "lines from before the start of the search")
	}
	showTallies(a, r.Ledgers)
}

func showTime(a *app.App, ms int64) {
	if ms > 0 {
		a.Printf("  from %s\n", moment.Describe(time.UnixMilli(ms), time.Now()))
	}
}

// showTallies tells of the lines that were left out for a good reason. The others are gaps.
func showTallies(a *app.App, tallies []source.Tally) {
	for _, t := range tallies {
		if t.OtherTopics > 0 {
			row(a, "left out", t.OtherTopics, "lines of %s about other topics", t.Ledger)
		}
		if t.OtherGroups > 0 {
			row(a, "left out", t.OtherGroups, "lines of %s about other groups", t.Ledger)
		}
	}
}

// maxSpans bounds the partitions that are listed.
const maxSpans = 6

func searched(spans []reconcile.Span) string {
	var parts []string
	for _, s := range spans[:min(len(spans), maxSpans)] {
		part := fmt.Sprintf("%d: %d to %d", s.Partition, s.First, s.End)
		if s.Unread {
			part = fmt.Sprintf("%d: not read", s.Partition)
		}
		parts = append(parts, part)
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
			a.Printf("  %s: %s\n", cmp.Or(e.ID, "?"), e.Note)
		}
		if left := c.Count - int64(len(c.First)); left > 0 && len(c.First) > 0 {
			a.Printf("  and %s more\n", words.Count(left))
		}
	}
}

func pairEnding(a *app.App, topic, newer string, r reconcile.PairResult) app.Ending {
	json := struct {
		Old    string               `json:"old"`
		New    string               `json:"new"`
		Result reconcile.PairResult `json:"result"`
		app.Judged
	}{topic, newer, r, app.JudgedBy(r.Verdict)}
	return ending(a, topic, r.Classes, r.Verdict, json, func() {
		showTime(a, r.BeginMs)
		if r.Earlier > 0 {
			row(a, "left out", r.Earlier, "older records of %s, at most", topic)
		}
		row(a, topic, r.OldRecords, "records")
		row(a, newer, r.NewRecords, "records; %s events are in both", words.Count(r.Both))
	})
}

func keysEnding(a *app.App, topic string, r reconcile.KeysResult) app.Ending {
	json := struct {
		Topic  string               `json:"topic"`
		Result reconcile.KeysResult `json:"result"`
		app.Judged
	}{topic, r, app.JudgedBy(r.Verdict)}
	return ending(a, topic, r.Classes, r.Verdict, json, func() {
		row(a, "log", r.Live, "keys with a value, in %s records", words.Count(r.Records))
		row(a, "cache", r.Cached, "keys")
		if r.Compared > 0 {
			row(a, "values", r.Compared, "compared")
		}
		showTallies(a, r.Ledgers)
	})
}

const deliverAgain = "apply them by hand, or deliver them again with \"tidemark %s reset\" and an inbox that skips the others"

// hints says what to do about a class.
var hints = map[match.Word]string{
	match.Lost:         "send the lost events again with their ids",
	match.Refused:      "treat these events as sent",
	match.NoEffect:     fmt.Sprintf(deliverAgain, "group"),
	match.GivenUp:      "fix what made them fail, and send them again: with \"tidemark quarantine redrive\" if they have dead letters",
	match.Quarantined:  "see why with \"tidemark quarantine list\", then redrive or drop them",
	match.Poison:       "see why with \"tidemark outbox status\", then retry or skip the row",
	match.NoRecord:     "the effects stay; other consumers of the topic miss these events",
	match.SecondEffect: "undo one of the effects, and apply events only with an inbox (docs/effects.md)",
	match.Disorder:     "check the entities, and make the version a condition of the update (docs/effects.md)",
	match.OutOfOrder:   "turn on enable.idempotence in the sender, and let only one sender write an entity at a time",
	match.Skipped:      "send the missing events; if the numbers need not count up by one, pass --seq-may-skip",
	match.SameNumber:   "let the sender take the number in the transaction that changes the entity",
	match.Split:        "give all senders the same key and partitioner, and restart those that ran before a change of the partitions",
	match.StaleValue:   "load these keys again, or build the cache again",
	match.OnlyOld:      "publish them to the new topic before consumers move there",
	match.StaleKey:     "delete these keys from the cache, or build it again",
	match.MissingKey:   "load these keys, or build the cache again",
}

// ending returns how a comparison ends. counts prints what stands above its classes.
func ending(a *app.App, topic string, classes []match.Class, v cover.Verdict, json any, counts func()) app.Ending {
	e := app.Ending{Verdict: v, JSON: json, Text: func() { counts(); showClasses(a, classes) }}
	var faults []string
	for _, c := range classes {
		if c.Word.Level() == match.Finding {
			faults = append(faults, fmt.Sprintf("%s %s", c.Word, words.Count(c.Count)))
			e.Fix = cmp.Or(e.Fix, hints[c.Word])
		}
	}
	e.Finding = topic + ": " + strings.Join(faults, ", ")
	return e
}

// gapHints says how to close a gap. An undecided event is NotRead, and its gap comes last.
var gapHints = map[cover.Cause]string{
	cover.NoID:    "say where records have their id with --id header:NAME, key or json:FIELD (for Avro and Protobuf with --schema-registry), and where lines have it with FILE#id=NAME",
	cover.Removed: "ask about a later part of the log with --from; \"--from start\" is all that it still has",
	cover.Unused:  "check the ledger; --ledger-topic gives its name for this topic, and --other-topics those of others that it serves",
	cover.NotRead: "if the events may still come, run it again later",
}

// advise adds a hint to an undecided result that has none.
func advise(err error, gaps cover.Gaps) error {
	if e, ok := errors.AsType[*app.Error](err); ok && e.Code == app.ExitInconclusive && e.Hint == "" && len(gaps) > 0 {
		e.Hint = gapHints[gaps[0].Cause]
	}
	return err
}
