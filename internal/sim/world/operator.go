package world

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/tidemark-io/tidemark/internal/cli"
	"github.com/tidemark-io/tidemark/internal/sim/machine"
	"github.com/tidemark-io/tidemark/internal/sim/promise"
)

// stepTimeout is how long the operator waits for an answer during faults.
const stepTimeout = 5 * time.Second

// operatorSteps gets a row for each feature that an operator can use on a running cluster. A step may fail, because
// other faults go on meanwhile. So it enters what it may do in the model before it asks for it.
var operatorSteps = []faultKind{
	{name: "reassign", percent: 45, isGentle: true, work: reassign},
	{name: "reassign-and-back", percent: 25, isGentle: true, work: reassignAndBack},
	{name: "elect", percent: 35, isGentle: true, work: electNode},
	{name: "elect-coordinator", percent: 45, isGentle: true, work: electCoordinator},
	{name: "delete-records", percent: 20, isGentle: true, work: deleteAllRecords},
	{name: "move-between-disks", suits: (*world).hasTwoDisks, isGentle: true, work: moveBetweenDisks},
	{name: "change-settings", percent: 10, isGentle: true, work: changeSettings},
	{name: "switch-path", suits: (*world).hasBucketPath, isGentle: true, target: brokerIfPacking, work: switchPath},
	{name: "grow-topic", percent: 8, isGentle: true, work: growTopic},
	{name: "recreate-topic", percent: 8, isGentle: true, work: recreateTopic},
	{name: "change-min-isr", percent: 8, work: changeMinISR},
	{name: "tiering-off-and-on", percent: 8, work: turnTieringOffAndOn},
	{name: "remove-voters", percent: 6, work: removeVoters},
	{name: "replace-node", percent: 6, work: replaceNode},
	{name: "quota", percent: 4, isGentle: true, work: throttleClients},
}

// command runs the command line in a process of its own, and returns its exit code and all that it has printed.
func (w *world) command(ctx context.Context, args ...string) (exitCode int, output string) {
	var out bytes.Buffer
	connection := []string{"--bootstrap-server", strings.Join(w.bootstrap(), ",")}
	if w.security != nil {
		connection = append(connection, "--command-config", w.security.clientFile)
	}
	done := make(chan int)
	process := w.clientHost.Start(func() {
		streams := cli.Streams{In: strings.NewReader(""), Out: &out, Err: &out}
		done <- cli.Main(ctx, slices.Concat(args, connection), streams, nil)
	})
	exitCode = <-done
	process.Kill()
	w.count("commands")
	w.tell("tidemark %s: exit code %d\n%s", strings.Join(args, " "), exitCode, out.String())
	return exitCode, out.String()
}

// try runs a step that may fail.
func (w *world) try(step func(context.Context) error) {
	ctx, cancel := context.WithTimeout(context.Background(), stepTimeout)
	defer cancel()
	if err := step(ctx); err != nil {
		w.tell("the operator gets: %v", err)
	}
}

// tryCommand runs a command that may fail, and reports whether it has succeeded.
func (w *world) tryCommand(args ...string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), stepTimeout)
	defer cancel()
	exitCode, _ := w.command(ctx, args...)
	return exitCode == 0
}

// insist repeats a command until it succeeds.
func (w *world) insist(args ...string) {
	w.await(promise.CommandSucceeds, func(ctx context.Context) error {
		if exitCode, output := w.command(ctx, args...); exitCode != 0 {
			time.Sleep(time.Second) // a command costs much more than a request
			return fmt.Errorf("tidemark %s has the exit code %d: %s", strings.Join(args, " "), exitCode, output)
		}
		return nil
	})
}

// succeed runs a command that must succeed at once, because the faults have ended.
func (w *world) succeed(kept promise.Promise, args ...string) {
	if exitCode, output := w.command(context.Background(), args...); exitCode != 0 {
		w.fail(kept, "tidemark %s has the exit code %d: %s", strings.Join(args, " "), exitCode, output)
	}
}

// reassign moves the partition of the fault, and each other one of its topic by chance.
func reassign(w *world, f fault) {
	for _, p := range f.partition.topic.partitions {
		if p == f.partition || w.Chance(50) {
			w.move(p, w.someNodes(pick(w, 1, 2, 2, 3, 3, 3)))
		}
	}
}

// reassignAndBack takes the node out of the partitions of a topic that it has, adds it to the others, and later undoes that.
func reassignAndBack(w *world, f fault) {
	for _, pause := range []time.Duration{f.lasts, 0} {
		for _, p := range f.partition.topic.partitions {
			replicas := slices.DeleteFunc(slices.Clone(p.state.Replicas), func(id int32) bool { return id == f.node.id })
			if len(replicas) == len(p.state.Replicas) || len(replicas) == 0 {
				replicas = append(replicas, f.node.id)
			}
			w.move(p, replicas)
		}
		time.Sleep(pause)
	}
}

func (w *world) move(p *partition, replicas []int32) {
	w.tell("%v moves to %v", p, replicas)
	w.noteReassignment(p)
	w.try(func(ctx context.Context) error { return w.assign(ctx, p, replicas) })
}

// electNode gives the partition another leader: the node of the fault, unless that leads or is not in sync.
func electNode(w *world, f fault) {
	p := f.partition
	if p.state == nil {
		return
	}
	leader := f.node.id
	if leader == p.state.Leader || !p.state.InISR(leader) {
		leader = pick(w, p.state.Replicas...)
	}
	w.noteReassignment(p)
	w.try(func(ctx context.Context) error { return w.elect(ctx, p, leader, kadm.ElectPreferredReplica) })
}

// electCoordinator does so for an internal partition.
func electCoordinator(w *world, f fault) {
	if internal := w.internalPartitions(); len(internal) > 0 {
		f.partition = pick(w, internal...)
		electNode(w, f)
	}
}

func (p *partition) isMoving() bool {
	return len(p.state.AddingReplicas)+len(p.state.RemovingReplicas) > 0
}

// elect makes a replica the preferred one, and asks for an election.
func (w *world) elect(ctx context.Context, p *partition, leader int32, how kadm.ElectLeadersHow) error {
	w.tell("node %d shall lead %v", leader, p)
	others := slices.DeleteFunc(slices.Clone(p.state.Replicas), func(id int32) bool { return id == leader })
	if err := w.assign(ctx, p, append([]int32{leader}, others...)); err != nil {
		return err
	}
	var only kadm.TopicsSet
	only.Add(p.Topic, p.Partition)
	answers, err := w.admin.ElectLeaders(ctx, how, only)
	return errors.Join(err, answers[p.Topic][p.Partition].Err)
}

func moveBetweenDisks(w *world, f fault) {
	replica := fmt.Sprintf("%s/%d", f.partition.Topic, f.partition.Partition)
	w.tryCommand("disk", "move", replica, "--broker", fmt.Sprint(f.node.id), "--to", pick(w, f.node.config.DataDirs...))
}

// changeSettings changes what gives up no promise.
func changeSettings(w *world, f fault) {
	setting := pick(w, "internal.segment.bytes=1024", "internal.segment.bytes=8192", "segment.ms=200", "compression.type=lz4", "compression.type=producer")
	w.tryCommand("config", "set", "--topic", f.partition.Topic, setting)
}

// keepPurging deletes records of some partitions of a topic again and again, as Kafka Streams does.
func (w *world) keepPurging(t *topic, partitions []*partition) {
	pause := choose(w, t.name+".purge-every", 500*time.Millisecond, 2*time.Second, 6*time.Second)
	for !w.isOver {
		go w.purge(partitions, w.drawPurgeOffset)
		time.Sleep(w.UpTo(pause))
	}
}

// drawPurgeOffset prefers the offsets at which a batch or a replica ends, and those next to them.
func (w *world) drawPurgeOffset(p *partition) int64 {
	return pick(w, p.committed, p.committed, p.committed-1, p.committed-w.Random.Int64N(20), pick(w, p.replicas[1:]...).end)
}

// deleteAllRecords empties the topics that may be purged.
func deleteAllRecords(w *world, _ fault) {
	w.purge(w.partitions, func(p *partition) int64 { return p.committed })
}

// purge sends one DeleteRecords request for the partitions that may be purged.
func (w *world) purge(partitions []*partition, offsetOf func(*partition) int64) {
	var below kadm.Offsets
	for _, p := range partitions {
		offset := offsetOf(p)
		if p.topic.isPurged && offset > p.highestStart && offset <= p.committed {
			p.purgedBelow = max(p.purgedBelow, offset)
			w.tell("the records of %v below %d are deleted", p, offset)
			below.AddOffset(p.Topic, p.Partition, offset, -1)
		}
	}
	if len(below) == 0 {
		return
	}
	w.try(func(ctx context.Context) error {
		// A broker answers a connection in order, and this answer may take long.
		client := w.client()
		defer client.Close()
		askedAt := machine.Now()
		answers, err := kadm.NewClient(client).DeleteRecords(ctx, below)
		for _, p := range partitions {
			if answer, ok := answers.Lookup(p.Topic, p.Partition); ok && answer.Err == nil && p.topic.isStrict && p.deletionsUndoneAt < askedAt {
				w.tell("the deletion of %v below %d is confirmed", p, answer.LowWatermark)
				w.count("confirmed deletions")
				p.deletedBelow = max(p.deletedBelow, below[p.Topic][p.Partition].At)
				w.look()
			}
		}
		return errors.Join(err, answers.Error())
	})
}
