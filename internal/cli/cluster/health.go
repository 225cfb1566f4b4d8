package cluster

import (
	"context"
	"fmt"
	"strings"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
	"github.com/tidemark-io/tidemark/internal/ops/watch"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// health is what the disks hold, and what is wrong with them.
type health struct {
	Dirs     []dir    `json:"data_directories"`
	Findings []string `json:"findings"`
	// Ephemeral are the directories that end with their containers. Each is among the findings too.
	Ephemeral []cluster.EphemeralDir `json:"ephemeral_directories,omitempty"`
	// faults are the findings that are more than a warning.
	faults []string
	gaps   cover.Gaps
}

type dir struct {
	Broker    int32  `json:"broker"`
	Path      string `json:"path"`
	LogsBytes int64  `json:"logs_bytes"`
	FreeBytes int64  `json:"free_bytes"` // -1 if the broker does not tell
	state     string
}

func readHealth(ctx context.Context, from *cluster.Reader, nodes cluster.Nodes) *health {
	s := watch.Disks(ctx, from, nodes)
	h := &health{Dirs: []dir{}, Findings: []string{}, gaps: s.Gaps}
	for _, b := range s.Cluster.Brokers {
		for _, d := range b.Dirs {
			state := d.Summary()
			if h.Dirs = append(h.Dirs, dir{b.ID, d.Path, d.Size, d.Usable, state.Text}); state.Level == line.Bad {
				h.faults = append(h.faults, fmt.Sprintf("broker %d: %s", b.ID, state.Text))
			}
		}
	}
	for _, f := range s.Findings() {
		text := strings.TrimSpace(f.Kind+" "+f.Name) + ": " + f.Text
		if f.More > 0 {
			text += " (and " + words.Count(f.More) + " more)"
		}
		h.Findings = append(h.Findings, text)
	}
	return h
}

// noteEphemeral adds findings that are no faults, because a cluster for a test may well do without volumes.
func (h *health) noteEphemeral(dirs []cluster.EphemeralDir) {
	h.Ephemeral = dirs
	for _, d := range dirs {
		h.Findings = append(h.Findings, fmt.Sprintf("broker %d: %s is in %s, so a new container starts without its data", d.Broker, d.Path, d.Place))
	}
}

// show prints the disks. Those of fenced brokers were not asked for. A replica that lacks its log or records is
// shown among the problems.
func (h *health) show(a *app.App, someFenced, someUnserved bool) {
	a.Printf("\n")
	for _, d := range h.Dirs {
		a.Printf("broker %d: %s of logs, %s\n", d.Broker, words.Bytes(d.LogsBytes), d.state)
	}
	for _, f := range h.Findings {
		a.Printf("needs attention: %s\n", f)
	}
	switch {
	case someFenced || len(h.gaps) > 0:
		a.Printf("not all disks were seen\n")
	case len(h.Findings) == 0 && !someUnserved:
		a.Printf("the disks are online and have space\n")
	}
}

// releases has the first metadata.version of each Kafka release (Kafka's MetadataVersion).
var releases = map[int16]string{4: "3.3", 8: "3.4", 9: "3.5", 12: "3.6", 15: "3.7", 20: "3.8", 21: "3.9", 22: "4.0", 26: "4.1", 28: "4.2", 30: "4.3", 31: "4.4", 34: "4.5 or later"}

// release names the Kafka release of a metadata.version. It is empty for other features.
func release(f cluster.Feature) string {
	for level := f.Level; f.Name == "metadata.version" && level > 0; level-- {
		if name, ok := releases[level]; ok {
			return ", as in Kafka " + name
		}
	}
	return ""
}
