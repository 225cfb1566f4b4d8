package watch

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// Finding is something in the cluster that people should know.
type Finding struct {
	line.Summary
	// Kind and Name tell what it is about: "topic", "group", "broker", "quorum", "backup", "loss" or
	// "cluster", which is for a gap. Name is empty if it is about several. That of a loss is a time before it.
	Kind, Name string
	// More is how many others of the kind have the same level, when they are summed up.
	More int
}

// maxAlike is how many findings about one kind are listed at one level. The rest is counted.
const maxAlike = 5

// Findings returns what people should know about the cluster, the worst first. It is empty
// if everything is all right. What the user may not see is no finding.
func (s *Snapshot) Findings() []Finding {
	var all []Finding
	add := func(kind, name string, v line.Summary) {
		if v.Level > line.Good {
			all = append(all, Finding{Summary: v, Kind: kind, Name: name})
		}
	}
	for _, e := range s.Losses.Open {
		add("loss", e.At.Add(-time.Hour).Format(time.RFC3339), s.summaryOfLoss(e))
	}
	for _, g := range s.Gaps.Failures() {
		add("cluster", "", line.Summary{Level: line.Warning, Text: "not seen: " + g.String()})
	}
	for i := range s.Topics {
		add("topic", s.Topics[i].Name, s.Topics[i].Summary())
	}
	s.Cluster.findings(add)
	for i := range s.Groups {
		if g := &s.Groups[i]; !g.Forbidden() {
			add("group", g.Name, g.Summary)
		}
	}
	slices.SortStableFunc(all, func(a, b Finding) int {
		return cmp.Or(cmp.Compare(b.Level, a.Level), cmp.Compare(s.behind(&b), s.behind(&a)))
	})
	return sumUp(all)
}

// Verdict judges the whole cluster: the groups as "tidemark lines" does, and the findings about
// topics and nodes.
func (s *Snapshot) Verdict(findings []Finding) cover.Verdict {
	return cover.All(s.groups, cover.Judge(cover.Of(findings, s.Gaps...), func(findings []Finding) bool {
		return slices.ContainsFunc(findings, func(f Finding) bool { return f.Level == line.Bad })
	}))
}

func (s *Snapshot) behind(f *Finding) int64 {
	if f.Kind != "group" {
		return 1 << 62 // what concerns everybody comes first
	}
	return s.Group(f.Name).Behind
}

// sumUp keeps the first findings of each kind and level, and counts the others in the last
// of them.
func sumUp(all []Finding) []Finding {
	type alike struct {
		kind  string
		level line.Level
	}
	seen, last := map[alike]int{}, map[alike]int{}
	var out []Finding
	for _, f := range all {
		key := alike{f.Kind, f.Level}
		if seen[key]++; seen[key] > maxAlike {
			out[last[key]].More++
			continue
		}
		last[key] = len(out)
		out = append(out, f)
	}
	return out
}

// findings adds what is wrong with the brokers, the restore points and the quorum.
func (c *Cluster) findings(add func(kind, name string, v line.Summary)) {
	for _, b := range c.Brokers {
		name := fmt.Sprint(b.ID)
		for _, d := range b.Dirs {
			add("broker", name, d.Summary())
		}
	}
	for _, text := range c.Backups.Problems() {
		add("backup", "", line.Summary{Level: line.Bad, Text: text})
	}
	for _, text := range c.Backups.Warnings("") {
		add("backup", "", line.Summary{Level: line.Warning, Text: text})
	}
	q := c.Quorum
	if q == nil {
		return
	}
	if q.Leader < 0 {
		add("quorum", "", line.Summary{Level: line.Bad, Text: "the metadata quorum has no leader: topics and settings cannot change"})
	}
	for _, v := range q.Late {
		add("quorum", fmt.Sprint(v.Voter), line.Summary{Level: line.Warning, Text: v.String()})
	}
}

// Summary tells how a data directory is doing.
func (d *Dir) Summary() line.Summary {
	if d.Err != "" {
		return line.Summary{Level: line.Bad, Text: fmt.Sprintf("data directory %s is offline: %s", d.Path, d.Err)}
	}
	if d.Total <= 0 || d.Usable < 0 {
		return line.Summary{Level: line.Good, Text: "online"}
	}
	free := fmt.Sprintf("%s of %s free in %s", words.Bytes(d.Usable), words.Bytes(d.Total), d.Path)
	switch {
	case d.Usable < d.Total/50:
		return line.Summary{Level: line.Bad, Text: "the disk is full: only " + free}
	case d.Usable < d.Total/10:
		return line.Summary{Level: line.Warning, Text: "the disk is nearly full: " + free}
	}
	return line.Summary{Level: line.Good, Text: free}
}
