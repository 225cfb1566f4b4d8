package world

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/sim/promise"
)

// replacesDeadBrokers reports whether the cluster has broker.replace.after.ms.
func (w *world) replacesDeadBrokers() bool {
	return len(w.nodes) > 1 && w.has("replace-dead-brokers", 25)
}

// replaceAfterMs is so short that many faults outlast it, and their nodes return in the middle of a replacement.
func (w *world) replaceAfterMs() int {
	if !w.replacesDeadBrokers() {
		return 0
	}
	return 1000
}

// noteMove counts a move of the controller like one of the operator.
func (w *world) noteMove(p *partition, before *image.Partition) {
	if before != nil && !slices.Equal(before.Replicas, p.state.Replicas) && w.replacesDeadBrokers() {
		w.noteReassignment(p)
	}
}

// keepsRacks reports whether a partition would lose no rack if another node replaced the dead one.
func (w *world) keepsRacks(replicas []int32, dead int32) bool {
	if !w.hasBucketPath() || w.racks() == 0 {
		return true
	}
	racksOf := func(ids []int32) int {
		racks := map[int32]bool{}
		for _, id := range ids {
			racks[id%w.racks()] = true
		}
		return len(racks)
	}
	others := slices.DeleteFunc(slices.Clone(replicas), func(id int32) bool { return id == dead })
	return slices.ContainsFunc(w.nodes, func(n *node) bool {
		after := append(slices.Clip(others), n.id)
		return n.id != dead && !slices.Contains(others, n.id) && racksOf(after) >= racksOf(replicas)
	})
}

// awaitReplacement requires that each partition with a leader leaves a dead node, if there is another one for it, and
// has all its records afterwards.
func (w *world) awaitReplacement(dead *node) {
	w.await(promise.DeadIsReplaced, func(context.Context) error {
		for _, p := range w.partitions {
			s := p.state
			canMove := s.Leader >= 0 && len(s.Replicas)-len(s.AddingReplicas) < len(w.nodes) && w.keepsRacks(s.Replicas, dead.id)
			if s.HasReplica(dead.id) && canMove && !p.mayHaveLost {
				return errors.New(p.describe())
			}
		}
		return nil
	})
	w.count("replaced brokers")
	w.readPartitions(func(p *partition) bool { return !p.state.HasReplica(dead.id) })
	w.await(promise.DeadIsReplaced, func(ctx context.Context) error {
		_, output := w.command(ctx, "cluster", "describe")
		says := func(state string) bool {
			return strings.Contains(strings.ToLower(output), fmt.Sprintf("broker %d %s", dead.id, state))
		}
		if !says("has no replicas left") && !says("is being replaced") && !says("is not being replaced") && !says("returns within") {
			return fmt.Errorf("cluster describe does not tell of it: %s", output)
		}
		return nil
	})
}
