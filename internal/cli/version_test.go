package cli

import (
	"runtime/debug"
	"strings"
	"testing"
)

func TestEveryKindOfBuildNamesItsSource(t *testing.T) {
	const pseudo = "v0.0.0-20261217093000-4522cfa81b02"
	checkout := func(modified string) []debug.BuildSetting {
		return []debug.BuildSetting{
			{Key: "vcs.revision", Value: "4522cfa81b02ffff"}, {Key: "vcs.time", Value: "2026-12-17T09:30:00Z"}, {Key: "vcs.modified", Value: modified},
		}
	}
	for name, c := range map[string]struct {
		release, module string
		settings        []debug.BuildSetting
		want            string
	}{
		"go install of a tag":        {"", "v0.3.0", nil, "0.3.0 (go"},
		"go install of a commit":     {"", pseudo, nil, pseudo[1:] + " (commit 4522cfa81b02 of 2026-12-17, go"},
		"go install after a tag":     {"", "v0.3.1-0.20261217093000-4522cfa81b02", nil, "0.3.1-0.20261217093000-4522cfa81b02 (commit 4522cfa81b02 of"},
		"checkout":                   {"", pseudo, checkout("false"), "devel (commit 4522cfa81b02 of 2026-12-17, go"},
		"checkout at a tag":          {"", "v0.3.0", checkout("false"), "0.3.0 (commit 4522cfa81b02 of"},
		"changed checkout at a tag":  {"", "v0.3.0+dirty", checkout("true"), "devel (commit 4522cfa81b02 with changes of"},
		"release":                    {"1.2.3", pseudo, checkout("false"), "1.2.3 (commit 4522cfa81b02 of"},
		"source without its history": {"", "(devel)", nil, "devel (go"},
	} {
		got := describeBuild(c.release, &debug.BuildInfo{Main: debug.Module{Version: c.module}, Settings: c.settings}).String()
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: %q, want %q...", name, got, c.want)
		}
	}
}
