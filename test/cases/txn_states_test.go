package cases

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// These cases go through the states of a transactional id. A client cannot keep one in
// PrepareCommit or PrepareAbort, so those are left to the coordinator's own tests.

func init() {
	register("TxnInit", inEachDialect(caseTxnInit))
	register("TxnInitAgain", caseTxnInitAgain)
	register("TxnAdd", inEachDialect(caseTxnAdd))
	register("TxnVerify", caseTxnVerify)
	register("TxnEnd", inEachDialect(caseTxnEnd))
	register("TxnUpgrade", caseTxnUpgrade)
	register("TxnDescribe", caseTxnDescribe)
	register("TxnList", caseTxnList)
}

// reach takes a producer that has just started to a state.
func (p *txnProducer) reach(state string) {
	p.t.Helper()
	if state != "Empty" {
		p.write(state)
	}
	if strings.HasPrefix(state, "Complete") {
		p.mustEnd(state == "CompleteCommit")
	}
	wantEqual(p.t, "state", p.describe().State, state)
}

func caseTxnInit(t *testing.T, p *txnProducer) {
	wantEqual(t, "epoch of a new id", p.epoch, 0)
	for _, state := range []string{"Empty", "CompleteCommit", "CompleteAbort", "Ongoing"} {
		p.reach(state)
		pid, epoch := p.pid, p.epoch+1
		if state == "Ongoing" { // the abort takes an epoch of its own
			wantEqual(t, "InitProducerId in Ongoing", p.init(-1, -1), kerrors.ConcurrentTransactions)
			epoch++
		}
		p = p.start(p.id)
		wantEqual(t, "producer id after "+state, p.pid, pid)
		wantEqual(t, "epoch after "+state, p.epoch, epoch)
	}
	p.wantCommitted("CompleteCommit")
	p.id = ""
	wantEqual(t, "empty transactional id", p.init(-1, -1), kerrors.InvalidRequest)
}

// KIP-360: a producer asks for a new epoch, and names the one it has.
func caseTxnInitAgain(t *testing.T, b broker) {
	p := newTxnProducer(t, b, kafka30, unique(t, "p"))
	for _, c := range []struct {
		what         string
		version      int16
		pid          int64
		epoch, after int16
		want         kerrors.Code
	}{
		{"current epoch", 4, p.pid, 0, 1, 0},
		{"retry", 4, p.pid, 0, 1, 0},
		{"current epoch", 3, p.pid, 1, 2, 0},
		{"old epoch", 4, p.pid, 0, 2, kerrors.ProducerFenced},
		{"old epoch", 3, p.pid, 0, 2, kerrors.InvalidProducerEpoch},
		{"future epoch", 5, p.pid, 3, 2, kerrors.ProducerFenced},
		{"another producer id", 4, p.pid + 1, 2, 2, kerrors.ProducerFenced},
		{"id without epoch", 4, p.pid, -1, 2, kerrors.InvalidRequest},
		{"a successor", 4, -1, -1, 3, 0},
		{"its predecessor", 4, p.pid, 2, 3, kerrors.ProducerFenced},
	} {
		p.speaks.init = c.version
		what := fmt.Sprintf("%s in version %d", c.what, c.version)
		wantEqual(t, what, p.init(c.pid, c.epoch), c.want)
		wantEqual(t, "epoch after "+what, p.describe().ProducerEpoch, c.after)
	}
}

func caseTxnAdd(t *testing.T, old *txnProducer) {
	p := old.start(old.id)
	unknown, stranger := *p, *old
	unknown.id += "-unknown"
	stranger.pid++
	awaitCode(t, "describe an unknown id", int16(kerrors.TransactionalIDNotFound), func() int16 { return unknown.describe().ErrorCode })
	for _, c := range []struct {
		who                    string
		p                      *txnProducer
		coordinator, partition kerrors.Code
	}{
		{"an unknown id", &unknown, kerrors.InvalidProducerIDMapping, kerrors.InvalidProducerIDMapping},
		{"another producer id", &stranger, kerrors.InvalidProducerIDMapping, kerrors.InvalidProducerIDMapping},
		{"an old epoch", old, p.speaks.fenced, kerrors.InvalidProducerEpoch},
	} {
		wantEqual(t, "AddPartitionsToTxn of "+c.who, c.p.add(), c.coordinator)
		wantEqual(t, "AddOffsetsToTxn of "+c.who, c.p.addOffsets(), c.coordinator)
		wantEqual(t, "EndTxn of "+c.who, c.p.end(commits), c.coordinator)
		wantEqual(t, "Produce of "+c.who, c.p.produce("refused"), c.partition)
		wantEqual(t, "TxnOffsetCommit of "+c.who, c.p.commitOffset(1), c.partition)
	}
	codes := p.addPartitions(0, 7)
	wantEqual(t, "a partition that does not exist", codes[7], kerrors.UnknownTopicOrPartition)
	wantEqual(t, "the partition beside it", codes[0], kerrors.OperationNotAttempted)
	wantEqual(t, "state after all these", p.describe().State, "Empty")
	wantEqual(t, "log end after all these", endOffset(t, p.c, p.topic), 0)

	wantEqual(t, "Produce without adding", p.produce("a"), p.speaks.notAdded)
	wantEqual(t, "TxnOffsetCommit without adding", p.commitOffset(1), p.speaks.notAdded)
	for range 2 {
		wantEqual(t, "AddPartitionsToTxn", p.add(), 0)
	}
	p.write("b")
	outside := produce(t, p.c, p.speaks.produce, p.topic, batch(t, idempotent(p.pid, p.epoch, p.sequence), rec{value: "c"}))
	wantEqual(t, "a plain batch within the transaction", kerrors.Code(outside.ErrorCode), kerrors.InvalidTxnState)
	p.mustEnd(aborts)
	p.wantCommitted("")
}

// Brokers use AddPartitionsToTxn from version 4 on, to verify or add a partition.
func caseTxnVerify(t *testing.T, b broker) {
	p := newTxnProducer(t, b, kafka40, unique(t, "p"))
	ask := func(verifyOnly bool) kerrors.Code {
		req := &kmsg.AddPartitionsToTxnRequest{Version: 5, Transactions: []kmsg.AddPartitionsToTxnRequestTransaction{{
			TransactionalID: p.id, ProducerID: p.pid, ProducerEpoch: p.epoch, VerifyOnly: verifyOnly,
			Topics: []kmsg.AddPartitionsToTxnRequestTransactionTopic{{Topic: p.topic, Partitions: []int32{0}}},
		}}}
		return kerrors.Code(testkit.Do(p.c, req, kmsg.NewPtrAddPartitionsToTxnResponse()).Transactions[0].Topics[0].Partitions[0].ErrorCode)
	}
	wantEqual(t, "verify before adding", ask(true), kerrors.TransactionAbortable)
	wantEqual(t, "add", ask(false), 0)
	wantEqual(t, "verify after adding", ask(true), 0)
	p.mustEnd(commits)
	wantEqual(t, "verify after the end", ask(true), kerrors.TransactionAbortable)
}

func caseTxnEnd(t *testing.T, first *txnProducer) {
	const invalid = kerrors.InvalidTxnState
	fenced := first.speaks.fenced
	for i, c := range []struct {
		state  string
		epoch  int16 // relative to the coordinator's; in transaction version 2, -1 is a retry
		commit bool
		v1, v2 kerrors.Code
	}{
		{"Empty", 0, commits, invalid, invalid},
		{"Empty", 0, aborts, invalid, 0},
		{"Empty", -1, aborts, fenced, fenced},
		{"Ongoing", 0, commits, 0, 0},
		{"Ongoing", 0, aborts, 0, 0},
		{"Ongoing", -1, commits, fenced, fenced},
		{"Ongoing", 1, commits, fenced, fenced},
		{"CompleteCommit", 0, commits, 0, invalid},
		{"CompleteCommit", 0, aborts, invalid, 0},
		{"CompleteCommit", -1, commits, fenced, 0},
		{"CompleteCommit", -1, aborts, fenced, invalid},
		{"CompleteCommit", -2, commits, fenced, fenced},
		{"CompleteAbort", 0, commits, invalid, invalid},
		{"CompleteAbort", 0, aborts, 0, 0},
		{"CompleteAbort", -1, commits, fenced, invalid},
		{"CompleteAbort", -1, aborts, fenced, 0},
	} {
		p := first.start(first.id)
		p.reach(c.state)
		what := fmt.Sprintf("row %d, EndTxn(commit=%t) in %s with epoch %+d", i, c.commit, c.state, c.epoch)
		want, epoch, state := c.v1, p.epoch, c.state
		p.epoch += c.epoch
		if p.speaks == kafka40 {
			if want = c.v2; want == 0 {
				epoch = p.epoch + 1
			}
		}
		wantEqual(t, what, p.end(c.commit), want)
		if want == 0 {
			state = map[bool]string{commits: "CompleteCommit", aborts: "CompleteAbort"}[c.commit]
			wantEqual(t, what+": the producer's epoch", p.epoch, epoch)
		}
		wantEqual(t, what+": state", p.describe().State, state)
		wantEqual(t, what+": the coordinator's epoch", p.describe().ProducerEpoch, epoch)
	}
}

// A running client changes its dialect when the cluster's transaction.version changes.
func caseTxnUpgrade(t *testing.T, b broker) {
	p := newTxnProducer(t, b, kafka38, unique(t, "p"))
	for i, d := range []dialect{kafka38, kafka40, kafka38, kafka40} {
		p.speaks = d
		p.write("aborted")
		p.mustEnd(aborts)
		p.write(d.name)
		p.writeOffset(int64(i))
		p.mustEnd(commits)
		p.wantOffset(int64(i), 0)
	}
	p.wantCommitted("3.8 4.0 3.8 4.0")
}

func caseTxnDescribe(t *testing.T, b broker) {
	p := newTxnProducer(t, b, kafka40, unique(t, "p"))
	described := func() string {
		d := p.describe()
		wantEqual(t, "producer id", d.ProducerID, p.pid)
		wantEqual(t, "timeout", d.TimeoutMillis, maxTxnTimeoutMs)
		var topics []string
		for _, topic := range d.Topics {
			topics = append(topics, fmt.Sprint(topic.Topic, ":", len(topic.Partitions)))
		}
		slices.Sort(topics)
		return fmt.Sprintf("%s epoch=%d begun=%t %v", d.State, d.ProducerEpoch, d.StartTimestamp != -1, topics)
	}
	wantEqual(t, "new", described(), "Empty epoch=0 begun=false []")
	p.write("a")
	began := p.describe().StartTimestamp
	p.writeOffset(1)
	wantEqual(t, "open", described(), "Ongoing epoch=0 begun=true ["+p.topic+":1 __consumer_offsets:1]")
	wantEqual(t, "start after a second partition", p.describe().StartTimestamp, began)
	p.mustEnd(commits)
	wantEqual(t, "committed", described(), "CompleteCommit epoch=1 begun=true []")
}

func caseTxnList(t *testing.T, b broker) {
	prefix := unique(t, "")
	empty := newTxnProducer(t, b, kafka40, prefix+"empty")
	open, done := empty.start(prefix+"open"), empty.start(prefix+"done")
	open.reach("Ongoing")
	done.reach("CompleteCommit")
	list := func(states []string, producers []int64, longerMs int64, pattern string) string {
		req := &kmsg.ListTransactionsRequest{Version: 2, StateFilters: states, ProducerIDFilters: producers, DurationFilterMillis: longerMs, TransactionalIDPattern: &pattern}
		resp := testkit.Do(empty.c, req, kmsg.NewPtrListTransactionsResponse())
		if resp.ErrorCode != 0 {
			return kerrors.Code(resp.ErrorCode).Name()
		}
		found := resp.UnknownStateFilters
		for _, s := range resp.TransactionStates {
			if name, ok := strings.CutPrefix(s.TransactionalID, prefix); ok {
				found = append(found, name)
			}
		}
		slices.Sort(found)
		return strings.Join(found, " ")
	}
	ongoing := []string{"Ongoing"}
	testkit.Until(t, "the open one is older than 0 ms", func() bool { return list(ongoing, nil, 0, "") == "open" })
	wantEqual(t, "older than a day", list(ongoing, nil, 86_400_000, ""), "")
	wantEqual(t, "no filter", list(nil, nil, -1, ""), "done empty open")
	wantEqual(t, "two states", list([]string{"Empty", "CompleteCommit"}, nil, -1, ""), "done empty")
	wantEqual(t, "an unknown state", list([]string{"Asleep"}, nil, -1, ""), "Asleep")
	wantEqual(t, "producer ids", list(nil, []int64{open.pid, done.pid}, -1, ""), "done open")
	wantEqual(t, "state and producer id", list(ongoing, []int64{done.pid}, -1, ""), "")
	wantEqual(t, "pattern", list(nil, nil, -1, prefix+".*n.*"), "done open")
	wantEqual(t, "pattern for a part of the id", list(nil, nil, -1, "open"), "")
	wantEqual(t, "bad pattern", list(nil, nil, -1, "("), "INVALID_REGULAR_EXPRESSION")
	open.mustEnd(aborts)
}
