package cluster

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// stepsWithoutRestarts stop no node other than by a strike.
var stepsWithoutRestarts = []string{
	"move partitions", "empty a broker and fill it again", "begin to move partitions", "move partitions under throttles",
	"elect other leaders", "grow a topic", "delete a topic and create it again", "delete records", "change settings",
	"work off a queue through faults", "rebalance a streams group through faults", "push through faults",
	"pause a leader under acks=1", "cut a leader off under acks=1", "change a subscription to client metrics",
	"register and delete schemas through faults", "stop the store of tiered topics", "restore a tiered topic from the bucket",
	"add and delete users", "change a password", "grant and revoke", "create and expire tokens", "renew certificates",
}

// resource is something that a node could leak.
type resource struct {
	name   string
	series string // none for the history, which is measured on disk
	unit   float64
	// slack is the growth, in units, that is not taken for a leak.
	slack float64
}

var resources = []resource{
	{name: "heap, MiB", series: "go_memstats_heap_alloc_bytes", unit: 1 << 20, slack: 4},
	{name: "goroutines", series: "go_goroutines", unit: 1, slack: 10},
	{name: "descriptors", series: "process_open_fds", unit: 1, slack: 150}, // they follow the number of segments
	{name: "history, KiB", unit: 1 << 10},
}

// windows is the number of equal parts into which a run's samples are divided.
const windows = 6

// leastSamplesPerWindow are enough for a window's minimum to be free of garbage and of work in flight.
const leastSamplesPerWindow = 20

type nodeResource struct {
	node int32
	resource
}

// sampleResources adds one sample of each resource of each node.
func (o *operator) sampleResources() {
	o.t.Helper()
	for _, n := range o.machines() {
		var page string
		o.await(fmt.Sprint("the metrics of node ", n.id), func(ctx context.Context) (err error) {
			page, err = o.scrape(ctx, n)
			return err
		})
		for _, r := range resources {
			value := float64(n.historyBytes())
			if r.series != "" {
				_, rest, _ := strings.Cut(page, "\n"+r.series+" ")
				text, _, _ := strings.Cut(rest, "\n")
				var err error
				value, err = strconv.ParseFloat(text, 64)
				o.must(err)
			}
			key := nodeResource{n.id, r}
			o.samples[key] = append(o.samples[key], value/r.unit)
		}
	}
}

func (o *operator) scrape(ctx context.Context, n *node) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.Node.Admin()+"/metrics", nil)
	if err != nil {
		return "", err
	}
	transport := &http.Transport{DisableKeepAlives: true}
	if !*open && n.Node.Is(rig.Broker) {
		req.URL.Scheme, transport.TLSClientConfig = "https", o.kit.Login(testkit.Superuser).TLS
		req.SetBasicAuth(rig.Superuser, rig.PasswordOf(rig.Superuser))
	}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", resp.Status, page)
	}
	return string(page), err
}

func (n *node) historyBytes() (sum int64) {
	paths, _ := filepath.Glob(filepath.Join(n.metadataDir, "history-*"))
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil { // the node may have rotated it away
			sum += info.Size()
		}
	}
	return sum
}

// reportResources logs the minimum of each window. If no node was restarted, it also fails on a leak.
// The history is only logged: it grows until its shelves are full, which the tests of eventlog cover.
func (o *operator) reportResources() {
	for _, r := range resources {
		for _, n := range o.machines() {
			samples := o.samples[nodeResource{n.id, r}]
			if len(samples) < windows*leastSamplesPerWindow {
				if !*operateRestarts {
					o.t.Errorf("%d steps are too few to show a leak; raise -operator.for", len(samples))
				}
				return
			}
			minima := windowMinima(samples)
			o.t.Logf("checked: %s of node %d, minimum of each sixth of the run: %.1f", r.name, n.id, minima)
			if !*operateRestarts && r.series != "" && leaks(minima, r.slack) {
				o.t.Errorf("%s of node %d does not level off: %.1f", r.name, n.id, minima)
			}
		}
	}
}

func windowMinima(samples []float64) (minima []float64) {
	for i := range windows {
		minima = append(minima, slices.Min(samples[i*len(samples)/windows:(i+1)*len(samples)/windows]))
	}
	return minima
}

// leaks reports whether the last two windows both exceed the two before them by more than slack.
// The first two are the warm-up, in which topics grow and caches fill.
func leaks(minima []float64, slack float64) bool {
	return slices.Min(minima[4:]) > slices.Max(minima[2:4])+slack
}

func TestLeakDetection(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		at   func(i int) int
		want bool
	}{
		"a sawtooth":                   {func(i int) int { return 50 + i%7*20 }, false},
		"a warm-up":                    {func(i int) int { return min(i, 200) }, false},
		"a burst at the end":           {func(i int) int { return i / 500 * 1000 }, false},
		"a slow leak under a sawtooth": {func(i int) int { return i/8 + i%7*20 }, true},
	} {
		var samples []float64
		for i := range 600 {
			samples = append(samples, float64(c.at(i)))
		}
		if got := leaks(windowMinima(samples), 10); got != c.want {
			t.Errorf("%s: leak is %v, want %v", name, got, c.want)
		}
	}
}
