package quarantine

import (
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/ops/moment"
	"github.com/tidemark-io/tidemark/internal/ops/quarantine"
)

// selection holds the flags that select records.
type selection struct {
	all    bool
	origin string
	reason string
	from   string
}

func (s *selection) bind(cmd *cobra.Command, all string) {
	cmd.Flags().BoolVar(&s.all, "all", false, all)
	cmd.Flags().StringVar(&s.origin, "origin", "", "only records that came from this `TOPIC`")
	cmd.Flags().StringVar(&s.reason, "reason", "", "only records whose reason contains this `TEXT`")
	cmd.Flags().StringVar(&s.from, "from", "", "`start` asks only about the records that the topic still has, and not about those that retention removed")
}

func (s *selection) check() error {
	if place, _ := moment.ParsePlace(s.from, time.Now()); s.from != "" && place.Kind != moment.Start {
		return app.Usage("--from is %s; it can only be start", s.from)
	}
	return nil
}

// verdict passes if every record that the selection may be about was seen.
func (s *selection) verdict(c *quarantine.Contents) cover.Verdict {
	seen := cover.Of(c, c.Unread...).Lacking(c.Unmarked...)
	if s.from == "" {
		seen = seen.Lacking(c.Removed...)
	}
	return faultless(seen)
}

// faultless judges a reading only by its gaps, because records that wait are no fault.
func faultless(r cover.Reading[*quarantine.Contents]) cover.Verdict {
	return cover.Judge(r, func(*quarantine.Contents) bool { return false })
}

// end returns the error of a command that has printed its result.
func end(v cover.Verdict) error {
	if v.Outcome() == cover.Pass {
		return nil
	}
	e := app.Undecided(v.Gaps())
	if v.Gaps()[0].Cause == cover.Removed && e.Hint == "" {
		return e.Fix("\"tidemark reconcile\" names the events that have no effect; --from start asks only about what is still there")
	}
	return e
}

func (s *selection) matches(e quarantine.Entry) bool {
	if s.origin == "" && s.reason == "" {
		return true
	}
	return e.Origin != nil && (s.origin == "" || e.Origin.Topic == s.origin) && strings.Contains(e.Origin.Reason, s.reason)
}
