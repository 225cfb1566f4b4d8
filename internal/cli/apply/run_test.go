package apply

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/cli/app"
)

func TestARunWhoseStepsSucceedFailsIfTheClusterDiffersAfterwards(t *testing.T) {
	fake, err := kfake.NewCluster(kfake.NumBrokers(1))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(fake.Close)
	fake.ControlKey(kmsg.CreateTopics.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) { // as if somebody deleted it at once
		fake.KeepControl()
		resp := req.ResponseKind().(*kmsg.CreateTopicsResponse)
		resp.Topics = []kmsg.CreateTopicsResponseTopic{kmsg.NewCreateTopicsResponseTopic()}
		return resp, nil, true
	})
	a := &app.App{Bootstrap: fake.ListenAddrs(), Timeout: time.Minute, In: strings.NewReader("topics: {t: }"), Out: io.Discard, Err: io.Discard}
	r := &run{App: a}
	r.flags.Yes = true
	if err := r.load([]string{"-"}); err != nil {
		t.Fatal(err)
	}
	if err := r.apply(t.Context()); app.Code(err) != app.ExitFinding || len(r.done) != 1 {
		t.Errorf("got %v after %q", err, r.done)
	}
}

func TestADirectoryStandsForEachFileBelowItOnce(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, path := range []string{"teams/a.yaml", "teams/more/b.JSON", "teams/README.md", "teams/.github/ci.yml", "none/secret"} {
		os.MkdirAll(filepath.Dir(path), 0o700)
		os.WriteFile(path, nil, 0o600)
	}
	os.Symlink("..", "teams/more/loop")
	got, err := findFiles([]string{"teams", "./teams/a.yaml", "-"})
	if diff := cmp.Diff([]string{"teams/a.yaml", "teams/more/b.JSON", "-"}, got); err != nil || diff != "" {
		t.Errorf("%v\n%s", err, diff)
	}
	os.Symlink("gone", "teams/c.yaml")
	for _, dir := range []string{"none", "teams"} {
		if got, err := findFiles([]string{dir}); err == nil {
			t.Errorf("%s gives %q", dir, got)
		}
	}
}
