package mirror

import (
	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
)

// Skipped is what a partition loses when it starts again at the source's log start.
type Skipped struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	// The copy has the offsets from Start up to End, and drops them. The source has removed them too.
	Start int64 `json:"start"`
	End   int64 `json:"end"`
	// SourceStart is where it goes on. The offsets from End up to there were never copied.
	SourceStart int64 `json:"source_start"`
}

// Skips returns what the state starting would cost those partitions of a topic that are held as GONE.
func Skips(t Topic) []Skipped {
	var all []Skipped
	for _, p := range t.Partitions {
		if r := p.Report; r != nil && r.Hold == mirroring.Gone {
			all = append(all, Skipped{Topic: t.Name, Partition: p.Partition, Start: r.Start, End: r.End, SourceStart: r.End + r.HoldNumber})
		}
	}
	return all
}

// Unheard returns a gap for each partition whose leader does not hear the source. Nobody knows whether it is GONE
// too, and the state starting would then drop its records without a preview.
func Unheard(t Topic) cover.Gaps {
	var gaps cover.Gaps
	for _, p := range t.Partitions {
		if r := p.Report; r != nil && r.Hold != mirroring.Gone && r.Link != mirroring.LinkUp {
			gaps = append(gaps, cover.Gap{
				Cause: cover.NotRead, What: "the source's log start of " + p.String(), Why: "the link is " + string(r.Link),
			})
		}
	}
	return gaps
}
