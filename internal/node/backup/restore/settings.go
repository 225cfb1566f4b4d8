package restore

import (
	"github.com/tidemark-io/tidemark/internal/node/backup/inforce"
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/points"
)

func (p *Plan) compareSettings() {
	old := points.NotesOf(p.point).Settings
	p.LacksSettings = old == nil
	p.Settings = []config.RestoredSetting{}
	for _, d := range inforce.Compare(old, p.Image, p.node) {
		p.Settings = append(p.Settings, config.RestoredSetting(d))
	}
}

// applySettings gives the metadata the values that the old nodes' files had.
func (p *Plan) applySettings() (err error) {
	differences := make([]inforce.Difference, len(p.Settings))
	for i, s := range p.Settings {
		differences[i] = inforce.Difference(s)
	}
	p.Image, err = inforce.Apply(p.Image, differences)
	return err
}

// WasSecured reports whether the point says that its cluster was secured. That of an older release does not.
func (p *Plan) WasSecured() bool { return p.point != nil && points.NotesOf(p.point).Secured }
