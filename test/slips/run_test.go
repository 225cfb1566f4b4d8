package slips

import (
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The outcomes of a cell; see the package's comment.
const (
	served  = "served"
	refused = "refused"
	lost    = "lost"
	failed  = "FAILED"
)

// run is one run of a cell.
type run struct {
	cell
	site *site
	// clockAheadProgram is the program whose clock is wrong.
	clockAheadProgram string
	ledger            *ledger
	// slipped are the files after the slip, and changed the paths that it has changed and that are not back yet.
	slipped tree
	changed []string
	// destroyed has the batches of which the slip has left no copy, by topic, in the order of their offsets.
	destroyed map[string][]batch
	// leaderMayExpire is set if a single node runs, or has run, with a mistake that shortens its retention.
	leaderMayExpire bool
	// isOutvoted is set while node 1 runs with such a mistake in a cluster.
	isOutvoted bool
	// lost has the subjects that have had a loss which is allowed and was reported.
	lost           map[string]bool
	indexesChecked map[string]bool
	hasRefused     bool
	// lastRefusal has the answers that judge has last taken for a refusal.
	lastRefusal error
	// leadersBefore is the placement before a follower starts with its mistake.
	leadersBefore placement
	// step says what the run is doing, for the message of a failure.
	step   string
	writes int
}

func (r *run) nodeOne() *node { return r.site.nodes[0] }

// play returns the outcome of the cell. It leaves no process running.
func (r *run) play() (string, error) {
	defer r.site.kill()
	r.ledger = r.template.ledger.clone()
	r.lost, r.indexesChecked = map[string]bool{}, map[string]bool{}
	r.slipped, r.changed = r.applySlip()
	r.findDestroyed()
	r.allowKeysOfAnOlderLog()
	err := r.playSteps()
	if slices.ContainsFunc(r.site.logLines(), crash.MatchString) {
		err = errors.Join(err, errors.New("a node has had a panic"))
	}
	switch {
	case err != nil:
		return failed, fmt.Errorf("%s: %w", r.step, err)
	case len(r.lost) > 0:
		return lost, nil
	case r.hasRefused:
		return refused, nil
	}
	return served, nil
}

func (r *run) playSteps() error {
	switch r.template.where {
	case backup:
		return r.playBackup()
	case restoring:
		return r.playRestoring()
	}
	r.step = "at the first start"
	if err := r.site.load(r.slipped); err != nil {
		return err
	}
	if err := r.startCluster(); err != nil {
		return err
	}
	if r.wrong != nil {
		if err := r.runWrong(); err != nil {
			return err
		}
	}
	refusing, err := r.serveOrRefuse(true)
	switch {
	case err != nil:
	case r.hasSlip(pairSlip):
		err = r.awaitAllMended()
	case r.hasSlip(lateDiskSlip):
		err = r.mountOverLoneTopic()
	case len(refusing) > 0 || r.slip != nil && r.slip.endsByItself:
		err = r.serveWithFilesBack(refusing)
	}
	if err != nil {
		return err
	}
	if len(r.site.nodes) > 1 {
		r.step = "on the healthy replicas"
		if err := r.checkHealthyReplicas(); err != nil {
			return err
		}
	}
	r.step = "in the bucket"
	return r.checkBucket()
}

func (r *run) serveWithFilesBack(refusing []string) error {
	r.step = "after the files were put back"
	if err := r.putBack(refusing); err != nil {
		return err
	}
	if err := r.mustServe(true); err != nil {
		return err
	}
	return errors.Join(r.takeTurns(true), r.mustServe(true))
}

// findDestroyed looks for the batches of which the slip has left no copy. A disk that is not mounted has destroyed
// none, and in a cluster the other replicas have what a node has lost.
func (r *run) findDestroyed() {
	r.destroyed = map[string][]batch{}
	for _, top := range r.changed {
		if r.slip.endsByItself && (top == diskA || top == diskB) {
			continue
		}
		files := r.template.files.subtree(top)
		for _, name := range files.paths() {
			topic := strings.TrimSuffix(partitionOf(name), "-0")
			if r.isSlice(name) {
				topic = tiered
			} else if r.template.size > 1 {
				continue
			}
			for _, b := range batchesOf(name, files[name].data) {
				if !r.slipped.holds(b) {
					r.destroyed[topic] = append(r.destroyed[topic], b)
				}
			}
		}
	}
}

// allowKeysOfAnOlderLog is for the only copy of the compacted topic. If that has gone back as a whole, the deletion of
// a key is among the records whose loss must be reported.
func (r *run) allowKeysOfAnOlderLog() {
	wentBack := slices.ContainsFunc(r.changed, func(name string) bool { return filepath.Base(name) == compacted+"-0" })
	if !wentBack || len(r.destroyed[compacted]) == 0 {
		return
	}
	records := r.ledger.topics[compacted].records
	for i, rec := range records {
		if rec.forbidden == deletedByTombstone {
			records[i].forbidden = ""
			records[i].optional = true
		}
	}
}

func (r *run) isSlice(name string) bool {
	return isWithin(name, bucketDir) && strings.Contains(name, r.ledger.tieredID) && strings.HasSuffix(name, ".log")
}

// spawnFirst starts node 1 with its mistake, if the cell has one.
func (r *run) spawnFirst(settings ...string) error {
	program := ""
	if r.wrong != nil && r.wrong.clockAhead {
		program = r.clockAheadProgram
	}
	if r.wrong != nil && r.wrong.settings != nil {
		settings = append(settings, r.wrong.settings(r.site.root)...)
	}
	return r.nodeOne().spawn(program, settings...)
}

// startCluster starts the last leader with node 3 first, so that it leads again if it may.
func (r *run) startCluster() error {
	if r.afterFailedStart {
		// The node opens its files, and then gives up on the controller. A single node that is quick enough is killed.
		if err := r.spawnFirst("initial.broker.registration.timeout.ms=1"); err != nil {
			return err
		}
		r.nodeOne().isUp(*patience)
		r.nodeOne().process.Kill()
	}
	if r.template.where == single {
		return r.spawnFirst()
	}
	second, third := r.site.nodes[1], r.site.nodes[2]
	if r.template.where == leader {
		err := errors.Join(r.spawnFirst(), third.spawn(""))
		r.nodeOne().isUp(2 * time.Second) // with damaged metadata, it may need both others
		return errors.Join(err, second.spawn(""))
	}
	err := errors.Join(second.spawn(""), third.spawn(""))
	second.isUp(*patience)
	if r.wrong != nil {
		err = errors.Join(err, r.mustServe(false))
		r.leadersBefore, _ = r.site.placement()
	}
	return errors.Join(err, r.spawnFirst())
}

// runWrong lets node 1 work with its mistake, and starts it again without.
func (r *run) runWrong() error {
	r.step = "with the wrong " + r.wrong.name
	r.changed = []string{bucketDir} // the only cause that a refusal can have
	leads := r.template.where != follower
	r.leaderMayExpire = len(r.site.nodes) == 1 && r.wrong.shortensRetention
	r.isOutvoted = len(r.site.nodes) > 1 && r.wrong.shortensRetention
	if !leads {
		if err := r.awaitNodeOneInSync(); err != nil {
			return err
		}
	}
	_, err := r.serveOrRefuse(leads)
	if !leads && r.haveLeadersChanged() {
		return errLeadersChanged
	}
	if err != nil {
		return err
	}
	r.step = "after the " + r.wrong.name + " was corrected"
	r.nodeOne().process.Terminate()
	r.changed = nil
	r.isOutvoted = false
	clear(r.indexesChecked)
	return r.nodeOne().spawn("")
}

// errLeadersChanged says that node 1 may have led while it was to follow, because a busy machine has caused a failover.
// That is another cell, so the run is repeated.
var errLeadersChanged = errors.New("the leaders have changed while node 1 was to follow")

func (r *run) haveLeadersChanged() bool {
	topics, _ := r.site.placement()
	for name, p := range topics {
		if p.LeaderEpoch != r.leadersBefore[name].LeaderEpoch {
			return true
		}
	}
	return false
}

func (r *run) awaitNodeOneInSync() error {
	return await(func() error {
		if !r.nodeOne().process.Running() {
			r.hasRefused = true
			return r.checkNodeRefusal()
		}
		topics, err := r.site.placement()
		for name, p := range topics {
			if !slices.Contains(p.ISR, 1) && !r.isRefusalLogged(r.site.logLines(), []string{name}) {
				return fmt.Errorf("node 1 is not in sync in %s", name)
			}
		}
		return err
	})
}

// wholeNode stands among the refusing topics for a node that has ended.
const wholeNode = "node 1"

// serveOrRefuse judges the cluster before and after the work in the background, and returns what refuses.
func (r *run) serveOrRefuse(nodeOneLeads bool) (refusing []string, err error) {
	refusing, err = r.judge(nodeOneLeads)
	if err == nil && len(refusing) == 0 {
		r.step += ", after retention, cleaner and new writes"
		if err = r.takeTurns(nodeOneLeads); err == nil {
			refusing, err = r.judge(nodeOneLeads)
		}
	}
	if errors.Is(err, errNodeEnded) {
		refusing, err = []string{wholeNode}, r.checkNodeRefusal()
	}
	if err != nil || len(refusing) == 0 {
		return nil, err
	}
	r.hasRefused = true
	if len(r.site.nodes) > 1 {
		r.step = "while node 1 refuses"
		_, err = r.judge(false)
	}
	return refusing, err
}

func (r *run) mustServe(nodeOneLeads bool) error {
	// A slow partition can look like one that refuses, because the complaints of earlier runs are still in the log.
	return await(func() error {
		refusing, err := r.judge(nodeOneLeads)
		if err != nil {
			return violation{err}
		}
		if len(refusing) > 0 {
			return fmt.Errorf("still refused:\n%w", r.lastRefusal)
		}
		return nil
	})
}

// putBack stops node 1, undoes the slip, and starts the node again. A partition that has not refused keeps its files,
// because it has gone on with them.
func (r *run) putBack(refusing []string) error {
	r.nodeOne().process.Terminate()
	everything := r.slip != nil && r.slip.endsByItself || slices.Contains(refusing, wholeNode)
	for _, name := range r.changed {
		partition := partitionOf(name)
		if !everything && partition != "" && partition != metadataDir && !slices.Contains(refusing, strings.TrimSuffix(partition, "-0")) {
			continue
		}
		// Objects are copied back beside those that have come since. A mount hides all that was there.
		if !isWithin(name, bucketDir) || r.slip.endsByItself {
			if err := os.RemoveAll(filepath.Join(r.site.root, name)); err != nil {
				return err
			}
		}
		original := r.template.files.subtree(name)
		original[filepath.Dir(name)] = entry{isDir: true}
		if err := original.write(r.site.root); err != nil {
			return err
		}
		if isWithin(name, bucketDir) {
			maps.Copy(r.slipped, original)
			delete(r.destroyed, tiered)
		}
		delete(r.destroyed, strings.TrimSuffix(partition, "-0"))
	}
	if everything {
		r.forgetLosses()
	}
	clear(r.indexesChecked)
	return r.nodeOne().spawn("")
}

// forgetLosses demands again what was reported as lost while its files were away.
func (r *run) forgetLosses() {
	original := r.template.ledger.clone()
	for name := range r.lost {
		if topic, found := original.topics[name]; found {
			r.ledger.topics[name] = topic
		} else {
			r.ledger.states[name] = original.states[name]
		}
	}
	clear(r.destroyed)
}

// takeTurns lets clients write, and waits until retention, the cleaner and the uploads have worked.
func (r *run) takeTurns(nodeOneLeads bool) error {
	turns := []func() error{r.writeRecords, r.writeCommit, r.writeSchema}
	if !r.isOutvoted || !r.wrong.clockAhead { // these topics have their own settings, but no clock of their own
		turns = append(turns, r.awaitRetention, r.awaitCleaner)
	}
	if r.isOutvoted {
		turns = append(turns, r.awaitNodeOneNamed)
	}
	if nodeOneLeads {
		turns = append(turns, r.awaitUpload)
	}
	for _, turn := range turns {
		if err := turn(); err != nil {
			return err
		}
	}
	return nil
}

// onLeader repeats an attempt with the leader of a topic. It gives up without an error once the topic refuses.
func (r *run) onLeader(what, topic string, try func(*node) error) error {
	begin := time.Now()
	err := await(func() error {
		topics, err := r.site.placement()
		var n *node
		if err == nil {
			n, err = r.site.leaderOf(topics, topic)
		}
		if err == nil {
			err = try(n)
		}
		if err == nil || isViolation(err) {
			return err
		}
		if !r.nodeOne().process.Running() && len(r.site.nodes) == 1 {
			return violation{errNodeEnded}
		}
		if time.Since(begin) > refusalAfter && r.isRefusalLogged(r.site.logLines(), []string{topic}) {
			r.hasRefused = true
			return nil
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	return nil
}

// mayWrite is false for a subject that has reported a loss while a mount hides its files. What it took now would be
// hidden in turn.
func (r *run) mayWrite(subject string) bool {
	return !r.lost[subject] || r.slip == nil || !r.slip.endsByItself
}

const newValuePrefix = "new record "

func (r *run) writeRecords() error {
	for _, topic := range []string{plain, compacted, transactional, tiered} {
		if !r.mayWrite(topic) {
			continue
		}
		r.writes++
		rec := record{key: fmt.Sprint("new-", r.writes), value: fmt.Sprint(newValuePrefix, r.writes), timestampMs: time.Now().UnixMilli()}
		err := r.onLeader("a new record in "+topic, topic, func(n *node) (err error) {
			if rec.offset, err = n.produce(topic, rec); err != nil {
				return err
			}
			want := r.ledger.topics[topic]
			if rec.offset < want.end && !r.lost[topic] && len(r.destroyed[topic]) == 0 {
				return violationf("it gets offset %d, and the log had reached %d", rec.offset, want.end)
			}
			want.add(rec)
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *run) writeCommit() error {
	if _, kept := r.ledger.states[commitsState]; !kept {
		return nil
	}
	r.writes++
	p := kmsg.NewOffsetCommitRequestTopicPartition()
	p.Offset = int64(r.writes)
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group = liveGroup
	req.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: plain, Partitions: []kmsg.OffsetCommitRequestTopicPartition{p}}}
	return r.onLeader("a new commit", offsetsTopic, func(n *node) error {
		resp, err := ask[*kmsg.OffsetCommitResponse](n, 8, req)
		if err == nil {
			err = kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
		}
		if err == nil {
			r.ledger.states[commitsState] = describeCommits(p.Offset, -1)
		}
		return err
	})
}

func (r *run) writeSchema() error {
	if _, kept := r.ledger.states[schemasState]; !kept {
		return nil
	}
	r.writes++
	return r.onLeader("a new schema", schemasTopic, func(n *node) error {
		version, err := n.registerSchema(100 + r.writes)
		if err != nil {
			return err
		}
		if version.ID <= r.ledger.highestSchemaID && !r.isLossLogged(schemasTopic, 0, 1<<62) {
			return violationf("it gets the id %d, and ids up to %d were given before", version.ID, r.ledger.highestSchemaID)
		}
		r.ledger.schemas = append(r.ledger.schemas, version)
		r.ledger.states[schemasState] = fmt.Sprint(r.ledger.schemas)
		return nil
	})
}

// awaitRetention writes a record that is due, and waits until node 1 has dropped it. The second such record shows that
// the round of the first has reached all other logs.
func (r *run) awaitRetention() error {
	for range 2 {
		written := int64(-1)
		err := r.onLeader("retention", expiring, func(n *node) error {
			if written < 0 {
				offset, err := n.produce(expiring, record{value: "due", timestampMs: time.Now().Add(-48 * time.Hour).UnixMilli()})
				if err != nil {
					return err
				}
				written = offset
			}
			if start, err := n.listOffset(expiring, earliest); err != nil || start <= written {
				return errors.Join(err, fmt.Errorf("%s still has offset %d", expiring, written))
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// awaitCleaner waits until node 1 has cleaned what the template has left, or has complained of the compacted topic. In a
// pair, the cleaner nearly always meets damage, and then rests for a minute.
func (r *run) awaitCleaner() error {
	if r.lost[compacted] || r.hasSlip(pairSlip) || !r.nodeOne().process.Running() {
		return nil
	}
	return r.onLeader("the cleaner", compacted, func(*node) error {
		got, err := r.nodeOne().fetch(compacted, r.ledger.uncleaned, 400)
		if err == nil && slices.ContainsFunc(got.records, func(rec *kgo.Record) bool { return rec.Offset == r.ledger.uncleaned }) {
			return fmt.Errorf("node 1 still has the replaced record at offset %d", r.ledger.uncleaned)
		}
		return err
	})
}

// awaitUpload waits until the bucket has the last record of the tiered topic.
func (r *run) awaitUpload() error {
	if !r.mayWrite(tiered) {
		return nil
	}
	want := r.ledger.topics[tiered]
	return r.onLeader("the upload", tiered, func(n *node) error {
		const latestTiered = -5
		last, err := n.listOffset(tiered, latestTiered)
		if err != nil || last >= want.end-1 {
			return err
		}
		if start, _ := n.listOffset(tiered, earliest); start >= want.end {
			return nil
		}
		return fmt.Errorf("the bucket has the offsets up to %d, and the log ends at %d", last, want.end)
	})
}

// checkHealthyReplicas stops node 1. The others must serve everything, and the one that follows must have it too.
func (r *run) checkHealthyReplicas() error {
	err := await(func() error {
		topics, err := r.site.placement()
		for name, p := range topics {
			if !slices.Contains(p.ISR, 2) || !slices.Contains(p.ISR, 3) {
				return fmt.Errorf("the ISR of %s is %v", name, p.ISR)
			}
		}
		return err
	})
	if err != nil {
		return err
	}
	r.nodeOne().process.Terminate()
	if err := r.mustServe(false); err != nil {
		return err
	}
	for _, topic := range slices.Sorted(maps.Keys(r.ledger.topics)) {
		err := r.onLeader(topic+" on the follower", topic, func(n *node) error {
			start, err := n.listOffset(topic, earliest)
			if err != nil {
				return err
			}
			other := r.site.nodes[1]
			if n == other {
				other = r.site.nodes[2]
			}
			return r.checkRecords(other, topic, start)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// checkBucket demands every batch that the slip has left in the bucket, even if a wrong retention has dropped it. If
// the bucket has not slipped, the product's own check must pass too.
func (r *run) checkBucket() error {
	r.site.kill()
	bucket, err := readTree(r.site.root, bucketDir)
	if err != nil {
		return err
	}
	before := r.slipped.subtree(bucketDir)
	for _, name := range before.paths() {
		if !r.isSlice(name) || slices.Equal(bucket[name].data, before[name].data) {
			continue
		}
		for _, b := range batchesOf(name, r.template.files[name].data) {
			if b.last >= r.template.ledger.topics[tiered].start && before.holds(b) && !bucket.holds(b) {
				return fmt.Errorf("offset %d was in %s, and is in no slice now", b.first, name)
			}
		}
	}
	if !before.equal(r.template.files.subtree(bucketDir)) {
		return nil
	}
	url := "file://" + filepath.Join(r.site.root, bucketDir)
	if out, err := exec.Command(r.site.program, "remote", "check", url, tiered, "--full").CombinedOutput(); err != nil {
		return fmt.Errorf("remote check: %w: %s", err, out)
	}
	return nil
}

// produce writes one record with acks=all.
func (n *node) produce(topic string, rec record) (offset int64, err error) {
	const lengthEnd, checkedFrom = 12, 21
	encoded := kmsg.Record{Key: []byte(rec.key), Value: []byte(rec.value)}
	encoded.Length = int32(len(encoded.AppendTo(nil)) - 1)
	b := kmsg.RecordBatch{
		Magic: 2, FirstTimestamp: rec.timestampMs, MaxTimestamp: rec.timestampMs, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
		NumRecords: 1, Records: encoded.AppendTo(nil),
	}
	draft := b.AppendTo(nil)
	b.Length = int32(len(draft) - lengthEnd)
	b.CRC = int32(crc32.Checksum(draft[checkedFrom:], crc32.MakeTable(crc32.Castagnoli)))
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = -1, 2000
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.AppendTo(nil)}}}}
	resp, err := ask[*kmsg.ProduceResponse](n, 9, req)
	if err != nil {
		return 0, err
	}
	answer := resp.Topics[0].Partitions[0]
	return answer.BaseOffset, kerr.ErrorForCode(answer.ErrorCode)
}
