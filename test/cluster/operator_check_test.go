package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/tiering"
)

// check lets the load rest, and compares the cluster with the model.
func (o *operator) check() {
	o.t.Helper()
	o.checkAccess() // first, so that a node which has just started has no time to catch up
	o.awaitPlacement(o.nodes...)
	o.atRest(o.compareWithModel)
}

// atRest calls do while the load rests, and the model knows the outcome of all that it has sent.
func (o *operator) atRest(do func()) {
	o.t.Helper()
	o.quiet.Lock()
	defer o.quiet.Unlock()
	o.await("the end of the last transaction", o.transactor.resolve)
	for _, p := range o.model.allPartitions() {
		// The first batch may be an old one. The second marks the end of the log, so a leader that
		// has lost records cannot pass for one that is behind.
		o.writer.fill(p, 2)
	}
	do()
}

func (o *operator) compareWithModel() {
	o.t.Helper()
	for _, p := range o.model.allPartitions() {
		start := o.checkLeader(p)
		for _, id := range o.placement[p.topic.name][p.index] {
			o.checkReplica(p, o.nodes[id-1], start)
		}
	}
	o.checkOffsets()
	o.checkInternalReplicas()
	o.checkSettings()
	o.checkSchemas()
	o.checkBucket()
	o.checks++
}

// awaitPlacement waits until the witnesses have just the topics and replicas that were asked
// for, and all replicas are in sync.
func (o *operator) awaitPlacement(witnesses ...*node) {
	o.t.Helper()
	for _, n := range witnesses {
		o.await("all replicas to be in place and in sync", func(ctx context.Context) error {
			for _, n := range o.machines() {
				if !n.Running() {
					o.t.Fatalf("node %d has ended by itself", n.id)
				}
			}
			all, err := o.partitions(ctx, n)
			if err != nil {
				return err
			}
			if !maps.EqualFunc(all, o.placement, func(got []kmsg.MetadataResponseTopicPartition, want [][]int32) bool { return len(got) == len(want) }) {
				return fmt.Errorf("node %d has %+v, want %v", n.id, all, o.placement)
			}
			for topic, partitions := range all {
				for _, p := range partitions {
					if want := o.placement[topic][p.Partition]; !slices.Equal(p.Replicas, want) || len(p.ISR) != len(want) || p.Leader < 0 {
						return fmt.Errorf("node %d sees %s as %+v, want it on %v", n.id, topic, p, want)
					}
				}
			}
			return nil
		})
	}
}

// checkLeader reads a partition as a consumer does, and returns its log start. The cleaner may
// remove a value and its tombstone between two fetches, so a verdict counts only if the next
// reading leads to the same.
func (o *operator) checkLeader(p *partitionModel) (start int64) {
	o.t.Helper()
	var before error
	o.await(fmt.Sprint("the records of ", p), func(ctx context.Context) error {
		r, err := o.reader.read(ctx, p)
		if err != nil {
			return err
		}
		verdict := p.judge(r, time.Now().UnixMilli())
		if verdict != nil && before != nil && verdict.Error() == before.Error() {
			o.t.Fatalf("%v, as its leader, node %d, serves it: %v", p, o.reader.leaders[p.partitionID()], verdict)
		}
		start, before = r.start, verdict
		return verdict
	})
	return start
}

// checkReplica reads the files of a replica, and the bucket. It tries again after a bad verdict, because the
// cleaner and retention change them meanwhile. What a replica in sync lacks, it never gets.
func (o *operator) checkReplica(p *partitionModel, n *node, leaderStart int64) {
	o.t.Helper()
	o.await(fmt.Sprintf("the files of %v on node %d to be right", p, n.id), func(context.Context) error {
		r, err := n.readFiles(p.topic.name, p.index, leaderStart)
		if err == nil {
			r, err = o.withBucket(p, r, leaderStart)
		}
		if err != nil {
			return err
		}
		return p.judge(r, time.Now().UnixMilli())
	})
}

// readFiles returns the records in a replica's segments, from an offset on.
func (n *node) readFiles(topic string, partition int32, from int64) (reading, error) {
	paths := n.segments(topic, partition)
	if len(paths) == 0 {
		return reading{}, errors.New("there is no segment")
	}
	base, err := strconv.ParseInt(strings.TrimSuffix(filepath.Base(paths[0]), ".log"), 10, 64)
	r := reading{start: max(from, base), raw: true}
	for _, path := range paths {
		batches, unread := os.ReadFile(path)
		got, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: r.start}, &kmsg.FetchResponseTopicPartition{RecordBatches: batches}, decompressor, nil)
		r.records, err = append(r.records, got.Records...), errors.Join(err, unread, got.Err)
	}
	return r, err
}

// checkOffsets tries again after a wrong answer, which may come from a coordinator that does not
// know yet that it has been replaced.
func (o *operator) checkOffsets() {
	o.t.Helper()
	for i := range offsetGroups {
		group := fmt.Sprint("group-", i)
		o.await("the offsets of "+group, func(ctx context.Context) error {
			offsets, err := o.reader.committed(ctx, group)
			if err != nil {
				return err
			}
			for _, p := range o.model.allPartitions() {
				got, found := offsets[p.partitionID()]
				if !found {
					got = -1
				}
				if !p.mayHave(group, got) {
					return o.reader.outcome(fmt.Errorf("%v has %d, want %+v", p, got, *p.commitsOf(group)))
				}
			}
			return nil
		})
	}
	for i := range o.transactor.producers {
		p := &o.transactor.producers[i]
		o.await("the offset of "+*p.transactionalID, func(ctx context.Context) error {
			got, err := o.transactor.witness(ctx, o.reader, p)
			if err == nil && got != p.committed {
				return o.reader.outcome(fmt.Errorf("it is that of transaction %d, want %d", got, p.committed))
			}
			return err
		})
	}
}

// checkInternalReplicas compares what the replicas of the coordinators' logs hold for each key,
// outside of transactions. The leaders' answers have been compared with the model.
func (o *operator) checkInternalReplicas() {
	o.t.Helper()
	for _, topic := range internalTopics {
		for index, replicas := range o.placement[topic] {
			o.await(fmt.Sprintf("equal replicas of %s-%d", topic, index), func(context.Context) error {
				var first map[string]string
				for _, id := range replicas {
					r, err := o.nodes[id-1].readFiles(topic, int32(index), 0)
					if err != nil {
						return err
					}
					if table := newestValues(r.records); first == nil {
						first = table
					} else if !maps.Equal(table, first) {
						return fmt.Errorf("the %d keys of node %d differ from the %d of node %d", len(table), id, len(first), replicas[0])
					}
				}
				return nil
			})
		}
	}
}

func newestValues(records []*kgo.Record) map[string]string {
	table := map[string]string{}
	for _, r := range records {
		switch {
		case r.Attrs.IsTransactional():
		case r.Value == nil:
			delete(table, string(r.Key))
		default:
			table[string(r.Key)] = string(r.Value)
		}
	}
	return table
}

func (o *operator) checkSettings() {
	o.t.Helper()
	o.await("the settings of the topics", func(ctx context.Context) error {
		described, err := o.admin.DescribeTopicConfigs(ctx, slices.Sorted(maps.Keys(o.model.topics))...)
		for _, topic := range described {
			got := map[string]string{}
			for _, c := range topic.Configs {
				if c.Source == kmsg.ConfigSourceDynamicTopicConfig || c.Key == tiering.IDSetting && c.MaybeValue() != "" {
					got[c.Key] = c.MaybeValue()
				}
			}
			if want := o.model.topics[topic.Name].settings; !maps.Equal(got, want) {
				return errors.Join(topic.Err, fmt.Errorf("%s has %v, want %v", topic.Name, got, want))
			}
		}
		return err
	})
}
