package watch

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
	"github.com/tidemark-io/tidemark/internal/ops/words"
)

// Finding is something in the cluster that people should know.
type Finding struct {
	line.Summary
	// Kind and Name tell what it is about: "topic", "group", "broker", "quorum" or
	// "cluster". Name is empty if it is about several.
	Kind, Name string
	// More is how many others of the kind have the same level, when they are summed up.
	More int
}

// maxAlike is how many findings about one kind are listed at one level. The rest is counted.
const maxAlike = 5

// Findings returns what people should know about the cluster, the worst first. It is empty
// if everything is all right.
func (s *Snapshot) Findings(now time.Time) []Finding {
	var all []Finding
	add := func(kind, name string, v line.Summary) {
		if v.Level > line.Good {
			all = append(all, Finding{Summary: v, Kind: kind, Name: name})
		}
	}
	for _, p := range s.Problems {
		add("cluster", "", line.Summary{Level: line.Warning, Text: p})
	}
	for i := range s.Topics {
		add("topic", s.Topics[i].Name, s.Topics[i].Summary())
	}
	s.Cluster.findings(add, now)
	for i := range s.Groups {
		add("group", s.Groups[i].Name, s.Groups[i].Summary)
	}
	slices.SortStableFunc(all, func(a, b Finding) int {
		return cmp.Or(cmp.Compare(b.Level, a.Level), cmp.Compare(s.behind(&b), s.behind(&a)))
	})
	return sumUp(all)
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

// findings adds what is wrong with the brokers and the quorum.
func (c *Cluster) findings(add func(kind, name string, v line.Summary), now time.Time) {
	for _, b := range c.Brokers {
		name := fmt.Sprint(b.ID)
		for _, d := range b.Dirs {
			add("broker", name, d.Summary())
		}
	}
	q := c.Quorum
	if q == nil {
		return
	}
	if q.Leader < 0 {
		add("quorum", "", line.Summary{Level: line.Bad, Text: "the metadata quorum has no leader: topics and settings cannot change"})
	}
	for _, v := range q.Voters {
		late := now.Sub(time.UnixMilli(v.CaughtUpMs))
		if v.ID != q.Leader && v.Behind > 0 && v.CaughtUpMs > 0 && late > 10*time.Second {
			add("quorum", fmt.Sprint(v.ID), line.Summary{Level: line.Warning, Text: fmt.Sprintf("voter %d of the metadata quorum is %s behind", v.ID, words.Time(late))})
		}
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
