package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"

	"github.com/tidemark-io/tidemark/internal/ops/change/staged"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// balanceCluster piles partitions up on one broker, and lets "tidemark change" spread them again.
// The tool is killed on its way, and sometimes nodes with it.
func balanceCluster(o *operator) *node {
	n := o.anyNode()
	o.replan(func(topic string, replicas []int32) []int32 {
		if len(replicas) == len(o.nodes) {
			return replicas
		}
		return []int32{n.id}
	})
	o.awaitPlacement(o.nodes...)
	config := o.kit.ConfigOf(testkit.Superuser)
	command := func(ctx context.Context, args ...string) *exec.Cmd {
		return exec.CommandContext(ctx, testkit.Binary(o.t), append([]string{"--command-config", config, "change"}, args...)...)
	}
	dir, rate := filepath.Join(o.t.TempDir(), "balance"), pick(o.random, "0", "200000")
	o.tell("balance with --rate %s", rate)
	o.await("a plan", func(ctx context.Context) error {
		if out, err := command(ctx, "plan", "balance", "--dir", dir, "--sample", "100ms", "--fill-limit", "100", "--rate", rate).CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
	first := command(o.t.Context(), "run", dir, "--all")
	o.must(first.Start())
	if o.linger(); o.random.IntN(2) == 0 {
		o.strike(n)
	}
	first.Process.Kill()
	first.Wait()

	var status struct {
		Next    string
		Journal []staged.Entry
	}
	o.await("the balance", func(ctx context.Context) error {
		said, _ := command(ctx, "run", dir, "--all", "--resume", "the nodes are back").CombinedOutput()
		out, err := command(o.t.Context(), "status", dir, "--format", "json").Output()
		o.must(err)
		if o.must(json.Unmarshal(out, &status)); status.Next != "" {
			return fmt.Errorf("it is at the step %s: %s", status.Next, said)
		}
		return nil
	})
	for _, e := range status.Journal {
		for _, m := range e.Wave {
			if e.Action == staged.Settle {
				o.tell("%s-%d has gone from %v to %v", m.Topic, m.Partition, m.From, m.To)
				o.placement[m.Topic][m.Partition] = m.To
			}
		}
	}
	return n
}
