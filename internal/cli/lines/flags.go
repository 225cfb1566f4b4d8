package lines

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/source"
	"github.com/tidemark-io/tidemark/internal/ops/survey"
	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
)

// Flags are the flags of all commands that judge lines.
type Flags struct {
	Effects        []string
	EffectsQuery   string
	BeaconInterval time.Duration
	StalledAfter   time.Duration
	WorkingUpTo    time.Duration
	NoAges         bool
}

// Bind adds the flags to a command.
func (f *Flags) Bind(cmd *cobra.Command) {
	fl := cmd.Flags()
	fl.StringArrayVar(&f.Effects, "effects", nil, "`SOURCE` that lists effects: file:PATH, topic:NAME (a quarantine topic too), sqlite:PATH or postgres://...; may be repeated")
	fl.StringVar(&f.EffectsQuery, "effects-query", "", "`SQL` of a database source: columns topic, partition and offset (or effect), $1 is the group; default: the inbox of consumer/effect")
	fl.DurationVar(&f.BeaconInterval, "beacon-interval", line.DefaultBeaconIntervalMs*time.Millisecond, "how often consumers send their beacons; one older than three times this says nothing about now")
	fl.DurationVar(&f.StalledAfter, "stalled-after", line.DefaultStalledMs*time.Millisecond, "age of the oldest record in flight from which a partition is STALLED")
	fl.DurationVar(&f.WorkingUpTo, "working-up-to", line.DefaultWorkingMs*time.Millisecond, "age of the oldest record in flight up to which a partition is WORKING")
	fl.BoolVar(&f.NoAges, "no-ages", false, "do not read the records at the boundaries for their timestamps")
}

// Options returns the thresholds for line.Judge.
func (f *Flags) Options() line.Options {
	return line.Options{
		BeaconIntervalMs: f.BeaconInterval.Milliseconds(),
		WorkingMs:        f.WorkingUpTo.Milliseconds(),
		StalledMs:        f.StalledAfter.Milliseconds(),
	}
}

// Surveyor returns a surveyor with the effect sources of the flags. timeout bounds the
// reading of each group; zero leaves that to the context.
func (f *Flags) Surveyor(adm *app.Admin, timeout time.Duration) (*survey.Surveyor, error) {
	o := survey.Options{Ages: !f.NoAges, Timeout: timeout}
	if len(f.Effects) > 0 {
		effects, err := source.OpenEffects(f.Effects, source.EffectsOptions{Client: adm.Raw, Query: f.EffectsQuery})
		if err != nil {
			return nil, app.Usage("--effects: %v", err)
		}
		o.Effects = effects
	}
	return survey.New(adm.Raw, o), nil
}

// given repeats flags of a command line for the next one, which would otherwise ask
// another cluster, or judge by other effects.
func given(cmd *cobra.Command) string {
	var out strings.Builder
	for _, name := range []string{"bootstrap-server", "command-config", "effects", "effects-query", "beacon-interval", "stalled-after", "working-up-to"} {
		f := cmd.Flags().Lookup(name)
		if f == nil || !f.Changed {
			continue
		}
		values := []string{f.Value.String()}
		if many, ok := f.Value.(interface{ GetSlice() []string }); ok {
			values = many.GetSlice()
		}
		for _, v := range values {
			fmt.Fprintf(&out, " --%s %s", name, word(v))
		}
	}
	return out.String()
}

// password finds the password in the URL of a database, also in a URL that is not valid:
// that may be why the source could not be read.
var password = regexp.MustCompile(`^(postgres\w*://[^:/?]*:).*(@)|([?&](?:ssl)?password=)[^&]*`)

// word writes a value as one word of a shell, and without the password of a database.
func word(v string) string {
	v = password.ReplaceAllString(v, "${1}${3}xxxxx${2}")
	if strings.ContainsAny(v, " \t\n\"'`$&|;<>()*?[]#!\\") {
		return "'" + strings.ReplaceAll(v, "'", `'\''`) + "'"
	}
	return v
}
