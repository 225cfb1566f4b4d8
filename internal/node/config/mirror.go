package config

import (
	"strings"

	"github.com/tidemark-io/tidemark/internal/extension/lineage"
	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
)

// The limits of the settings of a mirror. Each allows the empty value, which an ordinary topic has.
var (
	mirrorSource   = orEmpty(limit{words: "letters, digits and . _ -", check: mirroring.CheckSourceName})
	mirrorSourceID = orEmpty(limit{words: "CLUSTER:TOPIC", check: func(v string) error {
		_, err := mirroring.ParseSourceID(v)
		return err
	}})
	mirrorState = orEmpty(oneOf(
		string(mirroring.Starting), string(mirroring.Following), string(mirroring.Switching), string(mirroring.Stopped)))
)

// mirrorLineage is the limit of the setting in which a promoted or restored topic names its predecessors.
var mirrorLineage = limit{words: "ID;EARLIER:OFFSET,...", check: func(v string) error {
	_, err := lineage.Parse(v)
	return err
}}

func orEmpty(l limit) limit {
	return limit{words: l.words, check: func(v string) error {
		if trim(v) == "" {
			return nil
		}
		return l.check(trim(v))
	}}
}

func parseMirrorSourceID(v string) (mirroring.SourceID, error) {
	return mirroring.ParseSourceID(trim(v))
}

func parseMirrorState(v string) mirroring.State { return mirroring.State(trim(v)) }

// Mirror returns the settings that make the topic a mirror, or their zero value.
func (c *TopicConfig) Mirror() mirroring.Settings {
	return mirroring.Settings{Source: strings.TrimSpace(c.MirrorSource), ID: c.MirrorSourceID, State: c.MirrorState}
}

// Throttled reports whether mirror.rate limits the copy.
func (c MirrorsConfig) Throttled() bool { return c.Rate > 0 }
