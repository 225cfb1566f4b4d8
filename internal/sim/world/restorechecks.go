package world

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/backupreport"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/sim/promise"
)

// checkRestored judges a cluster that has just been started, and then unsets restore.hold. It returns the facts that the
// cluster has. The observer has compared its replicas with the point all along.
func (r *restoration) checkRestored() []*fact {
	c := r.newClerk()
	var surviving sync.WaitGroup
	surviving.Go(func() { r.actAsOldProducer(c) })
	if r.hasInAnyTheme("crash-after-restore", 30) {
		r.crashEarly()
	}
	r.awaitRecovery()
	surviving.Wait()
	r.compareMetadata()
	if throttlesClients(r.metadata) {
		r.insist("quota", "unset", "--client-id", "kgo", "producer_byte_rate", "consumer_byte_rate", "--yes")
	}
	facts := r.findFacts(c)
	facts = append(facts, r.checkNewIDs(c))
	r.readHeldRecords()
	if r.hasOffsetsInTransactions() {
		r.await(promise.Atomic, func(ctx context.Context) error { return r.checkPosition(ctx, r.transactions) })
	}
	r.endHold()
	return facts
}

// crashEarly ends one node or all, often before the first elections. An empty broker leaves room for only one crash.
func (r *restoration) crashEarly() {
	if r.Chance(50) {
		for _, n := range r.nodes {
			_, release := r.holdStep(n, "metadata/lifecycle/broker.go:ReadyToUnfence:Lock")
			defer release()
		}
		time.Sleep(time.Second)
	}
	time.Sleep(r.UpTo(2 * time.Second))
	victims := r.machines
	if slices.Contains(r.result.Ingredients, "broker-joins-empty") || r.Chance(50) {
		victims = []*node{pick(r.world, r.machines...)}
	}
	for _, n := range victims {
		pick(r.world, n.kill, n.cutPower)(r.UpTo(time.Second))
	}
}

// actAsOldProducer asks as early as it can, while a transaction of that producer may still be open. A commit that
// was asked for before the point may be confirmed again.
func (r *restoration) actAsOldProducer(c *clerk) {
	if r.lastTransaction == nil {
		return
	}
	old := r.oldProducer
	for _, request := range []kmsg.Request{
		&kmsg.EndTxnRequest{TransactionalID: transactionalID, ProducerID: old.ID, ProducerEpoch: old.Epoch, Commit: true},
		&kmsg.InitProducerIDRequest{TransactionalID: new(transactionalID), TransactionTimeoutMillis: 5000, ProducerID: old.ID, ProducerEpoch: old.Epoch},
	} {
		r.await(promise.RestoreFencesProducers, func(ctx context.Context) error {
			answer, err := c.request(ctx, request)
			r.tell("the producer %v from before the restore sends %s, and gets: %v", old, kmsg.NameForKey(request.Key()), err)
			mayRepeatCommit := request.Key() == kmsg.EndTxn.Int16() && r.lastTransaction.mayCommit
			if err == nil && !mayRepeatCommit {
				r.fail(promise.RestoreFencesProducers, "%s of the producer %v is confirmed", kmsg.NameForKey(request.Key()), old)
			}
			if answer == nil || kerr.IsRetriable(err) {
				return err
			}
			r.count("answers to producers from before a restore")
			return nil
		})
	}
}

func (r *restoration) compareMetadata() {
	ours, theirs := restoredLinesOf(r.metadata), restoredLinesOf(r.instant.metadata)
	if !slices.Equal(ours, theirs) {
		r.fail(promise.RestoreHasAll, "the restored cluster has %q, and the original had %q", without(ours, theirs), without(theirs, ours))
	}
}

// restoredLinesOf leaves out the nodes, and the internal topics, which a cluster makes whenever it needs them.
func restoredLinesOf(im *image.Image) []string {
	lines := slices.DeleteFunc(linesOf(im), func(line string) bool {
		kind, _, _ := strings.Cut(line, " ")
		return kind != "quota" && kind != "ACL" && kind != "user"
	})
	for t := range im.Topics.All() {
		if !isInternal(t) {
			lines = append(lines, fmt.Sprint("topic ", t.Name, " ", t.ID, len(t.Partitions), im.Configs.Get(image.ResourceTopic, t.Name)))
		}
	}
	for resource, values := range im.Configs.All() {
		if resource.Type == image.ResourceGroup {
			lines = append(lines, fmt.Sprint(resource, values))
		}
	}
	return lines
}

// findFacts returns those that the restored cluster has.
func (r *restoration) findFacts(c *clerk) (found []*fact) {
	for i, f := range r.original.facts {
		isOwed, isLater := slices.Contains(r.instant.confirmed, f), i >= r.instant.facts
		if f.kind.find == nil || !isOwed && !isLater || f.partition != nil && f.partition.losses > 0 {
			continue
		}
		var isThere bool
		r.await(promise.RestoreHasAll, func(ctx context.Context) (err error) {
			isThere, err = f.kind.find(ctx, c, f)
			return err
		})
		switch {
		case r.mayHaveLostAny():
		case isOwed && !isThere:
			r.fail(promise.RestoreHasAll, "%v was confirmed before the point, and is missing", f)
		case isLater && isThere:
			r.fail(promise.PointIsOneInstant, "%v was sent after the point, and is there", f)
		case isThere:
			r.count("restored facts: " + f.kind.name)
			found = append(found, f)
		}
	}
	return found
}

// checkNewIDs returns the schema that it has registered.
func (r *restoration) checkNewIDs(c *clerk) *fact {
	r.await(promise.RestoreGivesNewIDs, func(ctx context.Context) error {
		answer, err := c.request(ctx, kmsg.NewPtrInitProducerIDRequest())
		if err != nil {
			return err
		}
		if id, next := answer.(*kmsg.InitProducerIDResponse).ProducerID, r.original.metadata.ProducerIDs.Next; id < next {
			r.fail(promise.RestoreGivesNewIDs, "a producer gets the id %d, and the original has given out those below %d", id, next)
		}
		return nil
	})
	first := &fact{kind: schemaFact, name: fmt.Sprint("first-", r.generation), isConfirmed: true}
	r.await(promise.TakesSchemas, func(ctx context.Context) error { return makeSchema(ctx, c, first) })
	for _, f := range r.original.facts {
		if f.schemaID >= first.schemaID {
			r.fail(promise.RestoreGivesNewIDs, "a schema gets the id %d, and the original has given %d to %v", first.schemaID, f.schemaID, f)
		}
	}
	return first
}

// readHeldRecords requires every record of the point, also one that compaction or retention would remove. It reads with
// read_committed, and so finds a transaction that hangs.
func (r *restoration) readHeldRecords() {
	producer := r.client()
	defer producer.Close()
	readings := make([]*reading, len(r.partitions))
	var readers sync.WaitGroup
	for i, p := range r.partitions {
		if !p.topic.isInternal && !p.mayHaveLost {
			readers.Go(func() { readings[i] = r.readUpTo(p.Topic, r.writeLast(producer, p)) })
		}
	}
	readers.Wait()
	for i, read := range readings {
		p := r.partitions[i]
		if read == nil || p.mayHaveLost {
			continue
		}
		if p.highestStart > p.purgedBelow {
			r.fail(promise.HoldDeletesNothing, "%v starts at %d, and did at %d in the point", p, p.highestStart, p.purgedBelow)
		}
		if err := p.missing(read); err != nil {
			r.fail(promise.RestoreHasAll, "%v", err)
		}
		for _, wr := range p.writes {
			if wr.isKept() && wr.offset >= read.start && !read.found[wr] {
				r.fail(promise.HoldDeletesNothing, "%v is compacted", wr)
			}
		}
	}
}

// endHold first deletes the topics that the model does not follow: a mirror, and those of the probes.
func (r *restoration) endHold() {
	for t := range r.instant.metadata.Topics.All() {
		if strings.HasPrefix(t.Name, "__") || t.Name == wire.SchemasTopic || slices.Contains(r.topicNames(), t.Name) {
			continue
		}
		r.partitions = slices.DeleteFunc(slices.Clone(r.partitions), func(p *partition) bool { return p.topic.id == t.ID })
		r.await(promise.TopicIsDeleted, func(ctx context.Context) error {
			if _, exists := r.metadata.Topics.ByID(t.ID); !exists {
				return nil
			}
			_, err := r.admin.DeleteTopic(ctx, t.Name)
			return errors.Join(fmt.Errorf("%s still exists", t.Name), err)
		})
	}
	r.await(promise.CommandSucceeds, func(ctx context.Context) error {
		if _, isHeld := r.metadata.Configs.Value(image.ResourceBroker, "", backupreport.HoldSetting); !isHeld {
			return nil
		}
		_, err := r.admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: backupreport.HoldSetting}})
		return errors.Join(errors.New(backupreport.HoldSetting+" is still set"), err)
	})
}
