package registry

import (
	"fmt"
	"slices"

	"github.com/tidemark-io/tidemark/internal/protocol/schemas"
)

// ByLevel stands for those versions of a subject that its level names.
const ByLevel int32 = 0

// Obstacle says why the schema of a draft does not get along with a version of a subject, or returns "". The
// subject's level gives the direction. number may also be Latest or ByLevel, for which a new subject has no obstacle.
func (s *State) Obstacle(subject string, number int32, d *Draft) (string, error) {
	v, err := s.Version(subject, number, Live)
	if err != nil && number != ByLevel && number != Latest {
		return "", noVersion(number)
	}
	c, err := s.candidateFor(subject, d, Live)
	if err != nil {
		return "", err
	}
	if err := c.parse(); err != nil {
		return "", err
	}
	c.inheritContract()
	switch {
	case number == ByLevel:
		return c.obstacle(c.binding())
	case v == nil:
		return "", nil
	}
	return c.obstacle(c.inGroup([]*Version{v}))
}

// binding returns the versions that the candidate must get along with, the newest first.
func (c *candidate) binding() []*Version {
	live := c.inGroup(slices.Collect(c.state.newestFirst(c.subject, Live)))
	if c.state.Config(c.subject).Level.transitive() {
		return live
	}
	return live[:min(1, len(live))]
}

// inGroup removes the versions of other compatibility groups than the candidate's from a list.
func (c *candidate) inGroup(versions []*Version) []*Version {
	group := c.state.Config(c.subject).Group
	return slices.DeleteFunc(versions, func(v *Version) bool {
		return group != "" && v.Metadata.property(group) != c.Metadata.property(group)
	})
}

// obstacle returns the first reason why a parsed candidate does not get along with one of some versions, or "".
func (c *candidate) obstacle(against []*Version) (string, error) {
	config := c.state.Config(c.subject)
	level := config.Level
	if !level.backward() && !level.forward() {
		return "", nil
	}
	policy := schemas.Strict
	if config.Policy == lenientPolicy {
		policy = schemas.Lenient
	}
	for _, v := range against {
		if err := c.state.checkLimit(); err != nil {
			return "", err
		}
		if obstacle := c.obstacleIn(v, level, policy); obstacle != "" {
			return obstacle, nil
		}
	}
	return "", nil
}

// obstacleIn is obstacle for one version.
func (c *candidate) obstacleIn(v *Version, level Level, policy schemas.Policy) string {
	earlier, err := c.state.Parse(v.context, v.Schema)
	if err != nil {
		return fmt.Sprintf("%s cannot be decided, because version %d does not parse: %v; "+
			"delete that version, or set the compatibility to NONE", level, v.Number, err)
	}
	if level.backward() {
		if r := schemas.CanRead(c.parsed, earlier, policy); r != nil {
			return fmt.Sprintf("%s: the new schema cannot read what version %d has written: %s", level, v.Number, r)
		}
	}
	if level.forward() {
		if r := schemas.CanRead(earlier, c.parsed, policy); r != nil {
			return fmt.Sprintf("%s: version %d cannot read what the new schema writes: %s", level, v.Number, r)
		}
	}
	return ""
}
