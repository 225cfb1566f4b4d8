package staged

import (
	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
	"github.com/tidemark-io/tidemark/internal/ops/words"
)

// expiring checks that a shorter retention deletes no more records than allowed before a
// group has committed them.
func (p *Plan) expiring(r *Reading) Decision {
	if why := p.unread(r.Now); why != "" {
		return is(Open, "%s", why)
	}
	lost, worst := map[string]int64{}, ""
	for _, l := range p.lines(r.Now) {
		n, unknown := p.atRisk(l, r)
		if unknown != "" {
			return is(Open, "%s %s/%d: %s is not known", l.Group, l.Topic, l.Partition, unknown)
		}
		if lost[l.Group] += n; lost[l.Group] > lost[worst] {
			worst = l.Group
		}
	}
	if lost[worst] == 0 {
		return is(Holds, "no group would lose a record")
	}
	word := Holds
	if lost[worst] > p.Loss {
		word = Halt
	}
	return is(word, "%s that %s has not committed may be deleted at once, and %s", words.Of(lost[worst], "record"), worst, p.Allowed())
}

// atRisk returns how many uncommitted records of a line the new settings let the broker
// delete, or else which value is missing.
func (p *Plan) atRisk(l *line.Line, r *Reading) (n int64, unknown string) {
	waiting, ok := l.Uncommitted.Get()
	records, bounded := l.HighWatermark.Minus(l.LogStart)
	if !ok || !bounded {
		return 0, "the number of records without a commit"
	}
	if waiting = min(waiting, records); waiting == 0 {
		return 0, ""
	}
	if keepMs, limited := p.Limit("retention.ms"); limited {
		ageMs, ok := l.CommitAgeMs.Get()
		if !ok {
			return 0, "the age of the first record without a commit"
		}
		if ageMs >= keepMs { // the others may be just as old
			return waiting, ""
		}
	}
	keepBytes, limited := p.Limit("retention.bytes")
	sizeBytes, measured := r.SizeBytes[l.Partition]
	switch {
	case limited && !measured:
		return 0, "the size of the log"
	case !limited || sizeBytes <= keepBytes:
		return 0, ""
	}
	// The broker keeps at least the newest keepBytes. No request tells at which offset they
	// begin, so take all records to have the same size.
	kept := int64(float64(records) * float64(keepBytes) / float64(sizeBytes))
	return max(0, waiting-kept), ""
}
