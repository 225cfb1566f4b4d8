package world

import (
	"bufio"
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/bucket/objstore"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/sim/hooks"
	"github.com/tidemark-io/tidemark/internal/sim/machine"
	"github.com/tidemark-io/tidemark/internal/sim/promise"
	"github.com/tidemark-io/tidemark/internal/sim/run"
)

const (
	// faultsLast is how long a run has faults.
	faultsLast = 30 * time.Second
	// patience is how long the cluster may take for any one thing once the faults have ended.
	patience = 2 * time.Minute
	// longestRun ends a run in which the simulator itself waits for ever.
	longestRun = 30 * time.Minute
)

type world struct {
	*machine.Lab
	spec   run.Spec
	theme  string
	result run.Result
	report func(run.Result) // does not return

	// generation counts the restores that have led to this cluster (restore.go).
	generation int
	// mayReportLoss is set once a leader may have lacked records, or the operator has accepted a loss.
	mayReportLoss bool

	// clientHost is the host of the clients, the operator and the observer. It never fails.
	clientHost *machine.Host
	bucket     *machine.Bucket
	packs      *packs
	// nodes are the brokers, and controllers the nodes that are no brokers. machines has both, in the order of their ids.
	nodes, controllers, machines []*node
	inside                       map[*machine.Process]hooks.Node

	// security and mirror are nil in most runs.
	security *security
	mirror   *mirror

	operator *kgo.Client
	admin    *kadm.Client

	// aclsChangedAtOffset is that of the first metadata in which the observer has seen the newest ACLs.
	aclsChangedAtOffset int64
	// metadata is the newest that any node has applied.
	metadata   *image.Image
	topics     []*topic
	partitions []*partition // of the topics, and then those that the cluster has made for itself
	writes     []*write     // by id
	// sideTopics are read in the end like topics, but the workloads do not know them.
	sideTopics []*topic
	scratch    scratch
	// lossyGroups each have one of them.
	lossyGroups []*lossyGroup
	// transactions are those of the workload, by id.
	transactions []*transaction

	faults faults
	// isCalm is set while there may be no faults, isOver once the workloads must end, and isJudged after their checks.
	isCalm, isOver, isJudged bool
	// isOutrunning is set while the producers pause for followers that copy all the time, and do not catch up.
	isOutrunning bool
	// isThrottling and isChangingVoters are set during those steps. voterChanges counts the latter when they end.
	isThrottling, isChangingVoters bool
	voterChanges                   int
	// isSlipping is set from a slip until the cluster is whole again. oldCopy is the node that it has restored, or nil.
	isSlipping bool
	oldCopy    *node
	// newCoordinator is closed and replaced when an internal partition gets a leader. onNewLeader is called for any partition.
	newCoordinator chan struct{}
	onNewLeader    []func(*node, *partition)
	// lastChecks are those of the workloads. Each must return nil in the end.
	lastChecks []lastCheck
	// endings are the last steps of workloads, which run once after those checks.
	endings []func()
}

// Play plays one run, and calls report with its result. report must end the process. story may be nil.
func Play(spec run.Spec, story *bufio.Writer, report func(run.Result)) {
	w := &world{spec: spec, report: report, inside: map[*machine.Process]hooks.Node{}, metadata: image.Empty(), isCalm: true}
	w.result.Counts = map[string]int{}
	w.chooseTheme()
	w.Lab = machine.NewLab(rand.New(rand.NewPCG(spec.Seed, spec.Schedule)), story)
	w.ShownFiles = spec.Files
	w.Latency = choose(w, "network-latency", 100*time.Microsecond, time.Millisecond, 10*time.Millisecond)
	w.SocketBufferBytes = choose(w, "socket-buffer", 2<<10, 1<<20, 1<<20)
	w.installProbes()
	hooks.Install(hooks.Surroundings{
		Dial:        w.Dial,
		Listen:      w.Listen,
		Disk:        w.FS,
		Descriptors: choose[uint64](w, "descriptors", 32, 1<<20),
		StepDivisor: choose[int64](w, "step-divisor", 1, 1024),
		Bucket:      func(string) objstore.Store { return w.bucket },
		NodeCreated: func(n hooks.Node) { w.inside[w.Current()] = n },
	})
	hooks.Scheduler.Run(spec.Seed^spec.Schedule<<32, choose[uint32](w, "yield-at-one-lock-in", 0, 100, 10), func() {
		w.clientHost = w.NewHost(100)
		w.bucket = w.clientHost.NewBucket()
		w.clientHost.Start(w.play)
		time.Sleep(longestRun)
		w.fail(promise.Simulator, "the run does not end")
	})
}

func (w *world) play() {
	w.newCoordinator = make(chan struct{})
	w.chooseFaults()
	w.startCluster()
	w.clientHost.Start(w.observe)
	if w.security != nil {
		w.admitWorkloads()
	}
	w.createTopics()
	w.startWorkloads()
	w.startBackups(nil)
	time.Sleep(choose(w, "calm-start", time.Second, 6*time.Second))
	w.checkBucketPath(true)
	// A later fault may heal by chance what an earlier one has left stuck. So the cluster must recover after each round.
	rounds := choose(w, "rounds", 1, 3, 6)
	for range rounds {
		w.makeFaults(faultsLast / time.Duration(rounds))
		w.awaitRecovery()
	}
	w.checkBucketPath(false)
	w.mayStayFailed()
	w.mayRegrow()
	w.judge()
	w.finish()
}

func (w *world) tell(format string, args ...any) { w.Tell(fmt.Sprintf(format, args...)) }

func (w *world) count(what string) { w.result.Counts[what]++ }

// fail ends the run, because the cluster has broken a promise.
func (w *world) fail(broken promise.Promise, format string, args ...any) {
	w.result.Violated = broken.Says
	w.result.Why = fmt.Sprintf(format, args...)
	w.tell("VIOLATED: %s: %s", broken.Says, w.result.Why)
	w.finish()
}

func (w *world) finish() {
	hooks.Scheduler.KeepTurn(true)
	w.result.History = w.History()
	w.result.Simulated = machine.Now()
	w.report(w.result)
}

// await repeats try until it returns nil. After patience, the promise counts as broken, unless the producers pause for
// a slow copy, and the followers gain on their leaders.
func (w *world) await(kept promise.Promise, try func(context.Context) error) {
	leastToCopy := w.offsetsToCopy()
	hasPaused := false // workloads await too, and must not end the pause of another call
	defer func() { w.isOutrunning = w.isOutrunning && !hasPaused }()
	var copied copyProgress
	for until := machine.Now() + patience; ; time.Sleep(200 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		err := try(ctx)
		cancel()
		if err == nil {
			return
		}
		copied = copied.next(w.partitions)
		if machine.Now() > until && !w.isOutrunning && w.fetchesOneBatch() && copied.allGoOn() {
			w.tell("the producers pause, because they outrun followers that get one batch with each fetch")
			w.isOutrunning, hasPaused = true, true
			leastToCopy = w.offsetsToCopy()
			until = machine.Now() + patience
		}
		if toCopy := w.offsetsToCopy(); machine.Now() > until && toCopy < leastToCopy && w.awaitsSlowCopy() {
			leastToCopy = toCopy
			until = machine.Now() + patience
		}
		if machine.Now() > until {
			w.fail(kept, "after %v without faults: %v", patience, err)
		}
	}
}
