package world

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/server"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/sim/machine"
	"github.com/tidemark-io/tidemark/internal/sim/promise"
)

// restoringFile is what a restore removes last.
const restoringFile = metadataDisk + "/restoring"

var errInterrupted = errors.New("the restore is interrupted")

// restoreCluster restores and starts all nodes. It returns false if the original, which still runs, has meanwhile made the
// point one that cannot be restored.
func (r *restoration) restoreCluster() bool {
	r.chooseTheme()
	r.chooseFaults()
	r.configureCluster()
	r.tell("RESTORE: %v becomes cluster %s, with %d brokers and the theme %s", r.point.Name, r.clusterID(), len(r.nodes), r.theme)
	for _, n := range r.machines {
		n.needsFormat = false
		n.process = n.host.Start(func() {})
		n.process.Kill()
	}
	r.seedPartitions()
	r.clientHost.Start(r.observe)
	r.connectOperator()

	startsEarly := r.hasInAnyTheme("early-start", 35)
	first := r.voters()[0]
	restore := func(n *node) bool {
		isRestored := n.needsJoin || r.restoreNode(n, n == first)
		if isRestored && startsEarly {
			n.start()
		}
		return isRestored
	}
	if !restore(first) {
		return false
	}
	if len(r.machines) > 1 && !startsEarly {
		r.outlastWindow("nodes that are restored after the window of their point")
	}
	if last := r.nodes[len(r.nodes)-1]; r.canSpareBroker() && r.hasInAnyTheme("broker-joins-empty", 40) {
		r.count("brokers that join a restored cluster empty")
		last.needsJoin = true
	}
	areRestored := true
	var restoring sync.WaitGroup
	for _, n := range r.machines {
		if n != first {
			restoring.Go(func() { areRestored = restore(n) && areRestored })
		}
	}
	restoring.Wait()
	for _, n := range r.machines {
		if areRestored && !startsEarly {
			n.start()
		}
	}
	return areRestored
}

// canSpareBroker reports whether each partition gets a second replica.
func (r *restoration) canSpareBroker() bool {
	for t := range r.instant.metadata.Topics.All() {
		for _, p := range t.Partitions {
			if len(p.Replicas)-len(p.RemovingReplicas) < 2 {
				return false
			}
		}
	}
	return len(r.nodes) > 1
}

// mostFailures is how often the restore of a node may fail, because the bucket may be in trouble again and again.
const mostFailures = 20

// restoreNode repeats the restore until it succeeds.
func (r *restoration) restoreNode(n *node, isFirst bool) bool {
	args := config.Restore{Source: r.original.clusterID(), Format: config.Format{ClusterID: r.clusterID()}, Confirm: r.confirm}
	if isFirst {
		args.At = time.UnixMilli(r.point.Name.TimeMs)
		for _, broker := range r.nodes {
			args.Brokers = append(args.Brokers, broker.id)
		}
	}
	interruptions := pick(r.world, 0, 0, 0, 1, 2)
	if isFirst && r.hasInAnyTheme("killed-restore", 10) {
		interruptions = 2
	}
	for failures := 0; ; failures++ {
		err := r.runRestore(n, args, failures < interruptions)
		r.tell("the restore of node %d has ended: %v", n.id, err)
		if err == nil {
			break
		}
		if errors.Is(err, errNotPinned) {
			return false
		}
		if errors.Is(err, errInterrupted) {
			r.count("interrupted restores")
			r.requireRefusal(n)
			if isFirst && failures == 0 {
				r.outlastWindow("killed restores that go on after the window of their point")
			}
		}
		var isPossible bool
		if machine.Alone(func() { isPossible = r.original.isRestorable(r.point.Name) }); !isPossible {
			return false
		}
		if failures == mostFailures {
			r.fail(promise.RestoreRepeats, "the restore of node %d fails again and again: %v", n.id, err)
		}
		for r.bucket.Troubles > 0 {
			time.Sleep(100 * time.Millisecond)
		}
	}
	if r.Chance(30) {
		r.tell("node %d loses power after its restore", n.id)
		n.host.CutPower(0)
	}
	return true
}

func (r *restoration) confirm(plan config.Restoration) error {
	if plan.Point != r.point.Name.String() || len(plan.Gaps) > 0 {
		return fmt.Errorf("the plan has the point %s, with the gaps %v and the damage %v", plan.Point, plan.Gaps, plan.Damaged)
	}
	if r.original.restoresBesideExpiry() && !r.isPinnedInTime() {
		return errNotPinned
	}
	return nil
}

func (r *restoration) runRestore(n *node, args config.Restore, isInterrupted bool) error {
	ended := make(chan error, 2)
	process := n.host.Start(func() {
		_, err := server.Restore(context.Background(), n.config, args)
		ended <- err
	})
	defer process.Kill()
	if isInterrupted {
		watch := n.host.Disk.OnChange
		defer func() { n.host.Disk.OnChange = watch }()
		n.host.Disk.OnChange = r.interrupter(process, ended)
	}
	return <-ended
}

// interrupter ends a restore at a random change of its disk, or a while after it, unless that is its last step.
func (r *restoration) interrupter(process *machine.Process, ended chan<- error) func(errfs.Op) {
	changesLeft := 1 + r.Random.IntN(pick(r.world, 30, 100, 500))
	isFinishing := false
	interrupt := func() {
		if isFinishing || process.IsDead() {
			return
		}
		if r.Chance(50) {
			process.Host.CutPower(pick(r.world, 0, 50, 100))
		}
		process.Kill()
		ended <- errInterrupted
	}
	return func(op errfs.Op) {
		isFinishing = isFinishing || op.Kind == errfs.Remove && op.Path == restoringFile
		changesLeft--
		switch {
		case changesLeft != 0:
		case r.Chance(70):
			interrupt()
		default:
			r.clientHost.Start(func() {
				time.Sleep(r.UpTo(time.Second))
				interrupt()
			})
		}
	}
}

// requireRefusal starts a node whose restore was interrupted, if that has begun any log.
func (r *restoration) requireRefusal(n *node) {
	files := n.host.Disk.Files
	_, noMetadataLog := files.Stat(filepath.Join(metadataDisk, "__cluster_metadata-0"))
	if noMetadataLog != nil && !slices.ContainsFunc(r.partitions, func(p *partition) bool { return n.hasLog(files, p) }) {
		return
	}
	ended := make(chan error, 1)
	process := n.host.Start(func() {
		ended <- server.Run(context.Background(), n.config, server.Options{Logger: slog.New(slog.DiscardHandler), Version: "simulated"})
	})
	defer process.Kill()
	err := errors.New("it runs")
	select {
	case err = <-ended:
	case <-time.After(stepTimeout):
	}
	if !errors.Is(err, config.ErrRefused) {
		r.fail(promise.HalfRestoreDoesNotRun, "node %d is started after an interrupted restore: %v", n.id, err)
	}
	r.count("refused starts during a restore")
}
