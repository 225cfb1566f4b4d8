package cases

import (
	"sort"
	"strconv"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// broker is a broker that cases run against.
type broker interface {
	Bootstrap() string
	Restart()
}

// registry holds the cases by name. The files add theirs in init.
var registry = map[string]func(*testing.T, broker){}

func register(name string, run func(*testing.T, broker)) { registry[name] = run }

// props are the settings for all cases, on top of Kafka's defaults.
var props = []string{
	"group.initial.rebalance.delay.ms=0", "num.partitions=3",
	"transaction.state.log.num.partitions=3", "transaction.abort.timed.out.transaction.cleanup.interval.ms=100",
}

func startTidemark(t *testing.T, args ...string) broker {
	for _, p := range props {
		args = append(args, "--set", p)
	}
	return testkit.StartServer(t, "", args...)
}

func TestFieldCases(t *testing.T) {
	t.Run("tidemark", func(t *testing.T) {
		testkit.Need(t, rig.Tidemark, true)
		runAll(t, startTidemark(t))
	})
	t.Run("kafka", func(t *testing.T) {
		testkit.Need(t, rig.Kafka, false)
		runAll(t, testkit.StartKafka(t, props...))
	})
}

func runAll(t *testing.T, b broker) {
	names := make([]string, 0, len(registry))
	for n := range registry {
		names = append(names, n)
	}
	sort.Strings(names)
	for _, n := range names {
		t.Run(n, func(t *testing.T) { registry[n](t, b) })
	}
}

// unique returns a name for a topic or group that no other test uses.
func unique(t *testing.T, suffix string) string {
	name := t.Name()
	name = name[strings.LastIndex(name, "/")+1:]
	return strings.NewReplacer("/", "-", " ", "-").Replace(name) + "-" + suffix
}

func itoa(n int32) string { return strconv.Itoa(int(n)) }
