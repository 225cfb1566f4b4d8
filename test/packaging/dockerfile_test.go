package packaging

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// image is what a target of packaging/Dockerfile holds.
type image struct {
	files       string // the directory with the root file system
	user        string
	workDir     string
	volumes     []string
	env         []string
	entrypoint  []string
	command     []string
	healthcheck []string
}

// stage is a FROM line of the Dockerfile, and the instructions after it.
type stage struct {
	name, from   string
	instructions []string
}

func readStages(t *testing.T) (stages []stage) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(testkit.Root(), "packaging", "Dockerfile"))
	must(t, err)
	for line := range strings.Lines(strings.ReplaceAll(string(text), "\\\n", "")) {
		switch words := strings.Fields(line); {
		case len(words) == 0 || strings.HasPrefix(line, "#"):
		case words[0] == "FROM" && len(words) == 4:
			stages = append(stages, stage{name: words[3], from: words[1]})
		case words[0] == "FROM":
			stages = append(stages, stage{from: words[1]})
		default:
			last := &stages[len(stages)-1]
			last.instructions = append(last.instructions, strings.TrimSpace(line))
		}
	}
	return stages
}

// builder follows the Dockerfile. This machine stands for the image of Go, which is Debian too.
type builder struct {
	t      *testing.T
	stages []stage
	dir    string   // stands for the builder's root directory in paths that begin with /image
	ran    []string // the builder's stages whose commands have run
	image  image
}

// buildImage builds a target. Without a name it builds the last stage, as "docker build" does.
func buildImage(t *testing.T, target string) image {
	t.Helper()
	testkit.NeedRoot(t)
	if target == "compat" {
		testkit.NeedProgram(t, "dpkg-query", "dpkg")
		testkit.NeedProgram(t, "busybox", "busybox")
		testkit.NeedProgram(t, "nc.openbsd", "netcat-openbsd")
	}
	b := &builder{t: t, stages: readStages(t), dir: t.TempDir()}
	b.image = image{files: filepath.Join(b.dir, "files"), workDir: "/"}
	run(t, "", "mkdir", "-m", "755", b.image.files)
	if target == "" {
		b.follow(b.stages[len(b.stages)-1])
	} else {
		b.follow(b.stage(target))
	}
	return b.image
}

func (b *builder) stage(name string) stage {
	at := slices.IndexFunc(b.stages, func(s stage) bool { return s.name == name })
	if at < 0 {
		b.t.Fatalf("the Dockerfile has no stage %s", name)
	}
	return b.stages[at]
}

func (b *builder) follow(s stage) {
	if s.from != "scratch" {
		b.follow(b.stage(s.from))
	}
	for _, instruction := range s.instructions {
		switch verb, rest, _ := strings.Cut(instruction, " "); verb {
		case "COPY":
			b.copy(strings.Fields(rest))
		case "USER":
			b.image.user = rest
		case "WORKDIR":
			b.image.workDir = rest
		case "VOLUME":
			b.image.volumes = append(b.image.volumes, rest)
		case "ENV":
			b.image.env = append(b.image.env, strings.Fields(rest)...)
		case "ENTRYPOINT":
			must(b.t, json.Unmarshal([]byte(rest), &b.image.entrypoint))
		case "CMD":
			must(b.t, json.Unmarshal([]byte(rest), &b.image.command))
		case "HEALTHCHECK":
			_, command, _ := strings.Cut(rest, "CMD ")
			must(b.t, json.Unmarshal([]byte(command), &b.image.healthcheck))
		case "EXPOSE", "ARG", "LABEL":
		default:
			b.t.Fatalf("the tests cannot follow %q; add it to builder.follow", instruction)
		}
	}
}

// copy carries out COPY --from=STAGE [--chown=OWNER] SOURCE DESTINATION.
func (b *builder) copy(words []string) {
	b.runCommands(b.stage(strings.TrimPrefix(words[0], "--from=")))
	source := words[len(words)-2]
	switch {
	case source == "/src/bin/tidemark":
		source = testkit.Binary(b.t)
	case strings.HasPrefix(source, "/image"):
		source = b.dir + source
	}
	// The layer is made apart, so that the owner of earlier files stays.
	layer := b.t.TempDir()
	owner, changesOwner := strings.CutPrefix(words[1], "--chown=")
	if !changesOwner {
		owner = "0:0"
	}
	const script = `umask 022; mkdir -p "$(dirname "$2$3")"; cp -aHT "$1" "$2$3"; chown -hR "$4" "$2"; cp -aT "$2" "$5"; chown 0:0 "$5"; chmod 755 "$5"`
	run(b.t, "", "sh", "-ec", script, "sh", source, layer, words[len(words)-1], owner, b.image.files)
}

// runCommands runs those commands of a builder's stage that write below /image. The others compile the binary, which
// the tests have already (see layers_test.go), or install packages, which scripts/needs.sh installs too.
func (b *builder) runCommands(s stage) {
	if slices.Contains(b.ran, s.name) {
		return
	}
	b.ran = append(b.ran, s.name)
	for _, instruction := range s.instructions {
		if command, ok := strings.CutPrefix(instruction, "RUN "); ok && strings.Contains(command, " /image") {
			run(b.t, "", "env", "-C", testkit.Root(), "BUILDER="+b.dir, "sh", "-c", strings.ReplaceAll(command, " /image", ` "$BUILDER"/image`))
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
