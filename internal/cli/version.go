package cli

import (
	"cmp"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tidemark-io/tidemark/internal/cli/app"
)

// version is set by the linker for a release: "make VERSION=1.2.3 build".
var version = ""

// buildInfo tells which source a binary was built from.
type buildInfo struct {
	Version  string `json:"version"`
	Commit   string `json:"commit,omitempty"`
	Date     string `json:"date,omitempty"` // of the commit
	Changed  bool   `json:"changed,omitempty"`
	Go       string `json:"go"`
	Platform string `json:"platform"`
}

// unreleased is the version of a build that is no release.
const unreleased = "devel"

func readBuildInfo() buildInfo {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		info = &debug.BuildInfo{}
	}
	return describeBuild(version, info)
}

// pseudoVersion matches what Go calls a commit without a tag, such as v0.0.0-20261217093000-4522cfa81b02.
const pseudoVersion = `[-.](\d{4})(\d\d)(\d\d)\d{6}-([0-9a-f]{12})$`

// describeBuild names a build by the release that the linker has set, or else by the module's version.
func describeBuild(release string, info *debug.BuildInfo) buildInfo {
	b := buildInfo{Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH}
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			b.Commit = s.Value[:min(12, len(s.Value))]
		case "vcs.time":
			b.Date = s.Value[:min(len("2006-01-02"), len(s.Value))]
		case "vcs.modified":
			b.Changed = s.Value == "true"
		}
	}
	// "go install MODULE@VERSION" builds without a checkout, and records nothing but that version.
	if module, known := strings.CutPrefix(info.Main.Version, "v"); known && !b.Changed {
		switch m := regexp.MustCompile(pseudoVersion).FindStringSubmatch(module); {
		case m == nil:
			b.Version = module
		case b.Commit == "":
			b.Version, b.Commit, b.Date = module, m[4], strings.Join(m[1:4], "-")
		}
	}
	b.Version = cmp.Or(release, b.Version, unreleased)
	return b
}

// String returns the text of "tidemark version", for example
// "1.2.3 (commit 4522cfa81b02 of 2026-12-17, go1.27.0, linux/amd64)".
func (b buildInfo) String() string {
	out := b.Version + " ("
	if b.Commit != "" {
		out += "commit " + b.Commit
		if b.Changed {
			out += " with changes"
		}
		out += " of " + b.Date + ", "
	}
	return out + b.Go + ", " + b.Platform + ")"
}

// Version returns the release, or the commit from which this binary was built.
func Version() string {
	b := readBuildInfo()
	if b.Version != unreleased || b.Commit == "" {
		return b.Version
	}
	out := unreleased + "-" + b.Commit
	if b.Changed {
		out += "+changes"
	}
	return out
}

func versionCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Show the version of this binary and the commit it was built from",
		Args:  cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			if a.JSON() {
				return a.Emit(readBuildInfo())
			}
			a.Printf("tidemark %s\n", readBuildInfo())
			return nil
		},
	}
}
