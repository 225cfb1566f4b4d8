package world

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"syscall"
	"time"
	"unicode"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/server"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/sim/hooks"
	"github.com/tidemark-io/tidemark/internal/sim/machine"
	"github.com/tidemark-io/tidemark/internal/sim/promise"
	"github.com/tidemark-io/tidemark/internal/sim/run"
)

// node is a host on which a service manager starts the server again whenever it has ended.
type node struct {
	w            *world
	id           int32
	host         *machine.Host
	isBroker     bool
	isController bool
	config       config.ServerConfig

	process   *machine.Process
	terminate context.CancelFunc // is SIGTERM
	isServing bool
	// isStopping is set once the present process has got SIGTERM.
	isStopping bool
	// startedAtOffset is the end of the newest metadata at the start of the process.
	startedAtOffset int64
	// wasUnfenced is set once the controller has unfenced the present process, which may then serve at any moment.
	wasUnfenced bool
	// downFor is how long the node stays down after its present process. whileDown, unless it is nil, runs then.
	downFor   time.Duration
	whileDown func()
	// onRefusal, unless it is nil, is what the operator does if the next start fails.
	onRefusal func()
	// beforeSlip has the files that the operator would then put back, or is nil. refusals counts how often that was done.
	beforeSlip *vfs.Mem
	refusals   int
	// needsFormat is set while the node has a disk that is new, and needsJoin while all its disks are.
	needsFormat, needsJoin bool
	// awaitsMount is set while it may run without one of its disks.
	awaitsMount bool
	// needsRestart is set if the present process has started on a disk without any space, which took that disk offline.
	// That is the one state of a node for which disks.md asks for a person.
	needsRestart bool
	// diskFailedAt is when an operation of the disk has failed last, which may end the process.
	diskFailedAt time.Duration
	// uploadedAt is when it has last begun to upload a pack.
	uploadedAt time.Duration
}

func (n *node) address(port int) string { return fmt.Sprintf("%v:%d", n.host.IP, port) }

func (n *node) isUp() bool { return !n.process.IsDead() }

// inside returns false while the node is down, or has only just been started.
func (n *node) inside() (hooks.Node, bool) {
	inside, ok := n.w.inside[n.process]
	return inside, ok && n.isUp()
}

// prepare configures the node and formats its disks.
func (n *node) prepare(clusterSettings []string) {
	w := n.w
	if w.security != nil {
		clusterSettings = slices.Concat(clusterSettings, w.security.settings)
	}
	own := []string{fmt.Sprint("node.id=", n.id), "metadata.log.dir=" + metadataDisk, n.cleanerSetting()}
	if w.hasWildClocks() { // or a broker whose clock is far behind would reject every record
		own = append(own, "log.message.timestamp.after.max.ms=9000000000000")
	}
	var err error
	if n.config, err = config.LoadServer(config.ServerSources{Set: slices.Concat(clusterSettings, own, n.roleSettings())}); err != nil {
		w.fail(promise.Simulator, "the settings of node %d: %v", n.id, err)
	}
	n.host.Disk.Latency = choose(w, "disk-latency", 200*time.Microsecond, 2*time.Millisecond, 10*time.Millisecond)
	n.host.Disk.SetRate(w.diskRate())
	n.host.SetClock(w.UpTo(choose(w, "clock-skew", 0, 2*time.Second)))
	n.needsFormat = true
	n.watchDisk()
	n.watchUploads()
}

func (n *node) roleSettings() []string {
	controller := "CONTROLLER://" + n.address(controllerPort)
	if !n.isBroker {
		return []string{"process.roles=controller", "listeners=" + controller, "log.dirs=" + metadataDisk, "schema.registry.listener=none"}
	}
	roles := "broker"
	listeners := "PLAINTEXT://" + n.address(clientPort)
	if n.w.security != nil {
		listeners = "CLIENT://" + n.address(clientPort)
	}
	if n.isController {
		roles += ",controller"
		listeners += "," + controller
	}
	disks := dataDisks[:1]
	if n.w.hasTwoDisks() {
		disks = dataDisks
	}
	return []string{"process.roles=" + roles, "listeners=" + listeners, "log.dirs=" + strings.Join(disks, ",")}
}

func (w *world) hasTwoDisks() bool { return choose(w, "data-disks", 1, 1, 2) == 2 }

// cleanerSetting lets some cleaners be far behind the others.
func (n *node) cleanerSetting() string {
	const quick, slow, off = "threads=1", "io.max.bytes.per.second=2000", "threads=0"
	if !n.w.has("uneven-compaction", 50) {
		return "log.cleaner." + quick
	}
	return "log.cleaner." + choose(n.w, fmt.Sprintf("cleaner-%d", n.id), quick, quick, slow, off, off)
}

const metadataDisk = "/metadata"

var dataDisks = []string{"/disk1", "/disk2"}

func (n *node) start() {
	w := n.w
	w.tell("node %d starts", n.id)
	ctx, terminate := context.WithCancel(context.Background())
	n.terminate = terminate
	n.needsRestart = false
	n.startedAtOffset = w.metadata.Offset
	n.wasUnfenced = false
	n.isStopping = false
	w.lookForFlippedBits(n)
	n.downFor = 300 * time.Millisecond
	n.process = n.host.Start(func() {
		process := w.Current()
		logger := slog.New(slog.NewTextHandler(nodeLog{n, process}, &slog.HandlerOptions{ReplaceAttr: withoutTime}))
		err := n.run(ctx, server.Options{Logger: logger, Version: "simulated", OpenMirrorSource: openMirrorSource, Started: func() {
			if !process.IsDead() {
				n.isServing = true
				n.onRefusal = nil
				n.beforeSlip = nil
				w.happen(started, n, nil)
			}
		}})
		if !process.IsDead() {
			n.ended(err)
		}
	})
}

// run is "tidemark server", after "tidemark cluster format" or "tidemark cluster join" if disks are new.
func (n *node) run(ctx context.Context, o server.Options) error {
	if n.needsJoin && !n.join(ctx) {
		return nil
	}
	if n.needsFormat {
		if _, err := server.Format(n.config, config.Format{ClusterID: n.w.clusterID()}); err != nil {
			return err
		}
		n.needsFormat = false
	}
	return server.Run(ctx, n.config, o)
}

// ended follows a process that has ended by itself, or after SIGTERM.
func (n *node) ended(err error) {
	w := n.w
	w.tell("node %d has ended: %v", n.id, err)
	switch {
	case err == nil:
	case n.onRefusal != nil:
		n.whileDown = n.onRefusal
		n.onRefusal = nil
	case n.needsRestart: // its stop reports the disk that has been offline since its start
	case n.diskFailedAt == 0 || machine.Now() > n.diskFailedAt+10*time.Second:
		w.fail(promise.EndsForAReason, "node %d has a sound disk, and has ended with: %v", n.id, err)
	}
	w.look()
	if !n.isUp() {
		return // the look has set off a fault, which has killed the process and starts the next
	}
	n.process.Kill()
	n.restartLater()
}

// stop is SIGTERM.
func (n *node) stop(downFor time.Duration) {
	n.w.tell("node %d gets SIGTERM, and stays down for %v", n.id, downFor)
	n.downFor = downFor
	n.isStopping = true
	n.terminate()
}

// kill is SIGKILL.
func (n *node) kill(downFor time.Duration) {
	if !n.isUp() {
		return
	}
	n.w.tell("node %d is killed, and stays down for %v", n.id, downFor)
	n.crash(downFor, n.process.Kill)
}

// cutPower also works while the node is down, because its page cache outlives its process.
func (n *node) cutPower(downFor time.Duration) {
	if n.whileDown != nil {
		return // the operator is at work on this host
	}
	percent := pick(n.w, n.w.faults.survivingPercents...)
	n.w.tell("node %d loses power, %d%% of its unsynced writes survive, and it stays down for %v", n.id, percent, downFor)
	if n.isBroker {
		n.w.excusePowerCut(n, percent)
	}
	n.crash(downFor, func() { n.host.CutPower(percent) })
}

func (w *world) crashes() int { return w.result.Counts[run.Crashes] }

func (n *node) crash(downFor time.Duration, how func()) {
	n.w.look() // for the last time at what this process has committed
	n.w.count(run.Crashes)
	if n.isBroker {
		n.w.noteCrash(n)
	}
	wasUp := n.isUp()
	how()
	if wasUp {
		n.downFor = downFor
		n.restartLater()
	}
}

func (n *node) restartLater() {
	n.isServing = false
	n.w.clientHost.Start(func() {
		time.Sleep(time.Millisecond + n.downFor)
		if n.whileDown != nil {
			n.whileDown()
			n.whileDown = nil
		}
		n.start()
	})
}

func withoutTime(_ []string, a slog.Attr) slog.Attr {
	if a.Key == slog.TimeKey {
		return slog.Attr{}
	}
	return a
}

// nodeLog puts the log of one process into the story.
type nodeLog struct {
	node    *node
	process *machine.Process
}

func (l nodeLog) Write(line []byte) (int, error) {
	if l.process.IsDead() {
		return len(line), nil
	}
	w := l.node.w
	w.tell("  %d: %s", l.node.id, bytes.TrimSpace(line))
	if _, message, ok := bytes.Cut(line, []byte(`msg="`)); ok && !unicode.IsDigit(rune(message[0])) { // which shows how often the runs reach a rare path
		message, _, _ = bytes.Cut(message, []byte(`"`))
		w.count(fmt.Sprintf("log: %.100s", message))
	}
	if bytes.Contains(line, []byte("this is a bug")) {
		w.fail(promise.NoBug, "node %d logs %.500s", l.node.id, line)
	}
	if bytes.Contains(line, []byte("a data directory went offline")) && !l.node.isServing {
		l.node.needsRestart = l.node.needsRestart || namesShortage(line)
	}
	return len(line), nil
}

func namesShortage(line []byte) bool {
	return bytes.Contains(line, []byte(syscall.ENOSPC.Error())) || bytes.Contains(line, []byte(syscall.EMFILE.Error()))
}
