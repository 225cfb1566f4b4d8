package lines

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/survey"
	"github.com/tidemark-io/tidemark/internal/ops/survey/capacity"
	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
	"github.com/tidemark-io/tidemark/internal/text/moment"
)

// Explanation returns the text of "tidemark why", line by line.
func Explanation(ans survey.Answer) []string {
	l := &ans.Line
	if len(l.Verdict) == 0 && ans.Obstacle != "" {
		return []string{ans.Obstacle}
	}
	if len(l.Verdict) == 0 {
		return []string{"not seen: " + ans.Verdict.Gaps().String()}
	}
	out := []string{fmt.Sprintf("%s %s/%d: %s", l.Group, l.Topic, l.Partition, l.Summary()), "  verdict: " + l.Verdict.String()}
	add := func(format string, args ...any) { out = append(out, fmt.Sprintf("  "+format, args...)) }
	holds := "held by"
	if l.Queue != nil {
		holds = "look at" // in a queue, workers hold records
		add("log start %s, first unfinished %s, log end %s (last stable %s)", read(l.LogStart), committed(l), read(l.HighWatermark), read(l.LastStable))
	} else {
		position := ", read " + reported(l.Position)
		if l.Stopped() { // nobody has fetched: the position is only where the next member will start
			position = ""
		}
		add("log start %s, committed %s, done %s%s, log end %s (last stable %s)",
			read(l.LogStart), committed(l), reported(l.Effect), position, read(l.HighWatermark), read(l.LastStable))
	}
	if l.Tier != nil && !l.Tier.AwaitsBucket {
		add("local start %d, tiered end %d", l.Tier.LocalStart, l.Tier.TieredEnd)
	}
	if ans.Store != "" {
		add("tiered storage: %s", ans.Store)
		add("what fixes it: %s", ans.StoreFix)
	}
	if l.Owner != "" {
		text := "read by " + l.Owner
		if age := line.Age(l.FetchAgeMs); age != "" {
			text += ", last fetch " + age + " ago"
		}
		add("%s", text)
	}
	if text := l.RatesText(); text != "" {
		add("rates: %s", text)
	}
	if ans.NoAlert {
		add(`alerts are off for this group; see "tidemark group expect"`)
	}
	if b := ans.Blocking; b != nil {
		if b.Certain {
			add("%s %s%s", holds, held(b), written(b))
		} else {
			add("records wait from offset %d%s", b.Offset, written(b))
		}
		if b.Note != "" {
			add("%s", b.Note)
		}
	}
	if len(ans.Suspects) > 0 {
		add("suspects: %s; the consumer does not report whether a record holds it, or which", ans.Suspects)
	}
	for _, text := range ans.Account {
		add("%s", text)
	}
	if f := l.InFlight; f != nil && f.Oldest.Present() {
		add("delivered %s before the last report, failed attempts: %d; in flight: %d running, %d queued, %d waiting to retry",
			line.Age(boundary.At(f.OldestMs)), f.Attempts, f.Running, f.Queued, f.RetryWait)
		if f.LastError != "" {
			add("last error: %s", strings.Trim(strconv.QuoteToGraphic(f.LastError), `"`))
		}
	}
	for _, m := range ans.Moves {
		add("what moves it: %s", m)
	}
	switch {
	case l.NotReported == "":
	case l.Effect.Present(), l.Queue != nil:
		add("not reported: %s", l.NotReported)
	default:
		add("not reported: %s; --effects names where it is stored", l.NotReported)
	}
	for _, note := range l.ReportNotes() {
		add("%s", note)
	}
	for _, g := range ans.Elsewhere {
		add("not seen: %s", g)
	}
	return append(out, moreMembers(ans.MoreMembers)...)
}

// moreMembers tells whether they would help, and what the answer rests on.
func moreMembers(a *capacity.Answer) []string {
	if a == nil {
		return nil
	}
	out := []string{"  would more members help? " + a.Sentence()}
	if a.Instead != "" {
		out = append(out, "    what may help: "+a.Instead)
	}
	out = append(out, "    "+a.Counts())
	for _, k := range a.Sample.Hot {
		out = append(out, fmt.Sprintf("    hot key %s: %s of the sample", k.Key, k.Percent()))
	}
	return append(out, "    sample: "+a.Sample.String())
}

// held describes the record that holds up the partition.
func held(b *survey.Blocking) string {
	text := fmt.Sprintf("offset %d (%s)", b.Offset, b.Role())
	if b.Key != nil {
		text += ", key " + *b.Key
	} else if b.TimestampMs != nil {
		text += ", no key"
	}
	return text
}

func written(b *survey.Blocking) string {
	switch {
	case b.AgeMs != nil:
		return fmt.Sprintf(", written %s (%s ago)", time.UnixMilli(*b.TimestampMs).UTC().Format(moment.Layout), line.Age(boundary.At(*b.AgeMs)))
	case b.TimestampMs != nil:
		return ", no timestamp"
	}
	return ""
}
