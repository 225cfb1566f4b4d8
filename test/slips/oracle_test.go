package slips

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// violation is an answer that no later answer can make good. After any other error the oracle asks again.
type violation struct{ error }

func (v violation) Unwrap() error { return v.error }

func violationf(format string, args ...any) error { return violation{fmt.Errorf(format, args...)} }

func isViolation(err error) bool { return errors.As(err, new(violation)) }

// How the oracle reads the logs of nodes.
var (
	complaint = regexp.MustCompile(`\b(WARN|ERROR)\b`)
	remedy    = regexp.MustCompile(`(?i)\b(restore|mount|move|remove|delete|copy|put|set|run|start|create|give|correct|check|elect)\b [^=]|tidemark [a-z]+ |docs/`)
	lossWords = regexp.MustCompile(`(?i)\b(lost|loss|gone|missing|misses|lacks?|damaged?|corrupt|hole|gap)\b`)
	expiry    = regexp.MustCompile(`(?i)retention|expire`)
	number    = regexp.MustCompile(`\b\d+\b`)
	crash     = regexp.MustCompile(`panic|goroutine \d+ \[`)
)

// refusalAfter is how long a partition must have stayed unavailable, with a complaint in the log, to count as refusing.
// If it was only slow, the cell goes on as after a refusal and must still pass.
const refusalAfter = 1500 * time.Millisecond

// subject is a topic or a state that the cluster must serve.
type subject struct {
	name string
	// topics must have leaders. check gets the leader of the first.
	topics []string
	check  func(*node) error
}

func (r *run) subjects() (all []subject) {
	for _, topic := range slices.Sorted(maps.Keys(r.ledger.topics)) {
		all = append(all, subject{topic, []string{topic}, func(n *node) error { return r.checkTopic(n, topic) }})
	}
	for _, s := range states {
		if _, kept := r.ledger.states[s.name]; kept {
			all = append(all, subject{s.name, s.topics, func(n *node) error { return r.checkState(n, s) }})
		}
	}
	return all
}

// errNodeEnded says that node 1 has ended by itself.
var errNodeEnded = errors.New("node 1 has ended")

// judge waits until each subject is served or refused, and returns the topics that refuse. With nodeOneLeads, only the
// answers of node 1 as the leader count.
func (r *run) judge(nodeOneLeads bool) (refusing []string, err error) {
	waiting := r.subjects()
	lastProgress := time.Now()
	err = await(func() error {
		if nodeOneLeads && !r.nodeOne().process.Running() {
			return violation{errNodeEnded}
		}
		topics, err := r.site.placement()
		if err != nil {
			topics = nil
		}
		if nodeOneLeads {
			r.site.electNodeOne(topics)
		}
		var failures []error
		waiting = slices.DeleteFunc(waiting, func(s subject) bool {
			err := r.checkSubject(s, topics, nodeOneLeads)
			if err != nil {
				failures = append(failures, fmt.Errorf("%s: %w", s.name, err))
			} else {
				lastProgress = time.Now()
			}
			return err == nil
		})
		err = errors.Join(failures...)
		if err == nil || isViolation(err) || time.Since(lastProgress) < refusalAfter {
			return err
		}
		lines := r.site.logLines()
		for i, s := range waiting {
			if r.isRefusalLogged(lines, s.topics) {
				failures[i] = nil
			}
		}
		if err := errors.Join(failures...); err != nil {
			return fmt.Errorf("not served, and no log has a cause with a remedy, or a person may not be needed:\n%w", err)
		}
		for _, s := range waiting {
			refusing = append(refusing, s.name)
			refusing = append(refusing, s.topics...)
		}
		r.lastRefusal = err
		return nil
	})
	return refusing, err
}

// await calls try until it returns nil or a violation, for as long as the flag -patience allows.
func await(try func() error) error {
	for begin := time.Now(); ; {
		err := try()
		if err == nil || isViolation(err) || time.Since(begin) > *patience {
			return err
		}
		time.Sleep(min(10*time.Millisecond+time.Since(begin)/5, 400*time.Millisecond))
	}
}

func (r *run) checkSubject(s subject, topics placement, nodeOneLeads bool) error {
	if topics == nil {
		return errors.New("no node answers")
	}
	answerer := r.site.nodes[len(r.site.nodes)-1]
	if nodeOneLeads {
		answerer = r.nodeOne()
	}
	for _, topic := range slices.Backward(s.topics) {
		var err error
		if answerer, err = r.site.leaderOf(topics, topic); err != nil {
			return err
		}
		if nodeOneLeads && answerer != r.nodeOne() {
			return fmt.Errorf("node 1 does not lead %s, whose ISR is %v", topic, topics[topic].ISR)
		}
	}
	return s.check(answerer)
}

// namesCause reports whether a text names a file that has slipped, its partition or its disk.
func (r *run) namesCause(text string) bool {
	return slices.ContainsFunc(r.changed, func(name string) bool {
		if isWithin(name, bucketDir) {
			return strings.Contains(text, "bucket")
		}
		disk := name[:len(diskA)]
		partition := partitionOf(name)
		return strings.Contains(text, r.site.root+"/"+disk) ||
			name != disk && strings.Contains(text, path.Base(name)) ||
			partition != "" && strings.Contains(text, partition)
	})
}

// hasRemedy leaves out what the start says about its own steps, and the description of a cause that looks like advice.
func hasRemedy(text string) bool {
	return remedy.MatchString(strings.NewReplacer("set aside", "", "log start", "", "its start", "", "next start", "").Replace(text))
}

// isRefusalLogged reports whether a node has complained with a remedy about one of the topics, or about a slip that
// lies outside of all partitions. A complaint is no refusal where the node has to mend itself.
func (r *run) isRefusalLogged(lines, topics []string) bool {
	if !r.mayNeedPerson() {
		return false
	}
	outside := slices.ContainsFunc(r.changed, func(name string) bool { return partitionOf(name) == "" || partitionOf(name) == metadataDir })
	return slices.ContainsFunc(lines, func(line string) bool {
		if !complaint.MatchString(line) || !hasRemedy(line) {
			return false
		}
		return outside && r.namesCause(line) || slices.ContainsFunc(topics, func(topic string) bool { return strings.Contains(line, topic+"-0") })
	})
}

// checkNodeRefusal judges the last words of node 1.
func (r *run) checkNodeRefusal() error {
	var said []string
	for line := range strings.Lines(r.nodeOne().lastRun()) {
		if !strings.Contains(line, "INFO") {
			said = append(said, line)
		}
	}
	text := strings.Join(said, "")
	switch {
	case r.nodeOne().process.Terminate() == 0:
		return errors.New("node 1 has ended with the exit code 0")
	case !r.mayNeedPerson():
		return errors.New("node 1 has ended and needs a person, although the other replicas are complete")
	case !r.namesCause(text):
		return errors.New("node 1 has ended without naming the cause")
	case !hasRemedy(text):
		return errors.New("node 1 has ended without naming a remedy")
	}
	return nil
}

// isLossLogged reports whether a node has complained of a loss in a topic. Unless the whole directory has slipped, so
// that the node may know no offsets, the line must have an offset from low to high.
func (r *run) isLossLogged(topic string, low, high int64) bool {
	wholeDirectory := slices.ContainsFunc(r.changed, func(name string) bool { return r.template.files[name].isDir })
	isBound := func(digits string) bool {
		offset, err := strconv.ParseInt(digits, 10, 64)
		return err == nil && low <= offset && offset <= high
	}
	return slices.ContainsFunc(r.site.logLines(), func(line string) bool {
		level := complaint.FindStringIndex(line)
		if level == nil || !strings.Contains(line, topic+"-0") || !lossWords.MatchString(line) {
			return false
		}
		message := strings.NewReplacer(r.site.root, "", topic+"-0", "").Replace(line[level[1]:])
		return wholeDirectory || slices.ContainsFunc(number.FindAllString(message, -1), isBound)
	})
}

func (r *run) isExpiryLogged(name string) bool {
	return slices.ContainsFunc(r.site.logLines(), func(line string) bool { return strings.Contains(line, name) && expiry.MatchString(line) })
}

func (r *run) isDestroyed(topic string, offset int64) bool {
	return slices.ContainsFunc(r.destroyed[topic], func(b batch) bool { return b.first <= offset && offset <= b.last })
}

func (r *run) checkState(n *node, s state) error {
	got, err := s.read(n)
	want := r.ledger.states[s.name]
	if err != nil || got == want {
		return err
	}
	err = fmt.Errorf("node %d has %q, and %q was acknowledged", n.ID, got, want)
	excused := s.name == commitsState && r.leaderMayExpire && r.cell.wrong.clockAhead
	reported := excused && r.isExpiryLogged("offsets")
	for _, topic := range s.topics {
		if destroyed := r.destroyed[topic]; len(destroyed) > 0 {
			excused = true
			reported = reported || slices.ContainsFunc(destroyed, func(b batch) bool { return r.isLossLogged(topic, b.first-1, b.last+1) })
		}
	}
	if !excused {
		return violation{err}
	}
	if !reported {
		return fmt.Errorf("%w; no log reports that loss", err)
	}
	r.lost[s.name] = true
	delete(r.ledger.states, s.name)
	return nil
}

// checkTopic reads a whole topic from its leader, and then from places in the middle.
func (r *run) checkTopic(n *node, topic string) error {
	start, err := n.listOffset(topic, earliest)
	if err != nil {
		return err
	}
	if err := r.checkRecords(n, topic, start); err != nil {
		return err
	}
	if r.indexesChecked[topic] || n != r.nodeOne() || r.lost[topic] {
		return nil
	}
	err = r.checkIndexes(n, topic)
	r.indexesChecked[topic] = err == nil
	return err
}

// checkRecords compares what a replica serves from start on with the ledger. A loss that is allowed and reported
// changes the ledger.
func (r *run) checkRecords(n *node, topic string, start int64) error {
	want := r.ledger.topics[topic]
	got, readErr := n.readFrom(topic, start)
	served, err := compareServed(want, got.records)
	if err != nil {
		return violationf("node %d serves %w", n.ID, err)
	}
	var missing, expired []int64
	for _, rec := range want.records {
		switch {
		case served[rec.offset] || rec.forbidden != "" || rec.optional || rec.offset < want.start:
		case rec.offset >= got.next && readErr != nil:
		case rec.offset < start && r.leaderMayExpire && slices.Contains([]string{plain, transactional, tiered, mirrored}, topic):
			expired = append(expired, rec.offset)
		default:
			missing = append(missing, rec.offset)
		}
	}
	spared := slices.DeleteFunc(slices.Clone(missing), func(offset int64) bool { return r.isDestroyed(topic, offset) })
	if len(spared) > 0 {
		err := fmt.Errorf("node %d serves %d to %d without the offsets %v, which the slip has not destroyed", n.ID, start, got.next, spared)
		if spared[0] < got.next {
			return violation{err}
		}
		return err // the high watermark may still rise
	}
	if readErr != nil {
		return readErr
	}
	if len(expired) > 0 && !r.isExpiryLogged(topic+"-0") {
		return fmt.Errorf("no log reports that retention has dropped the offsets %v", expired)
	}
	if len(missing) > 0 && !r.isLossLogged(topic, r.destroyed[topic][0].first-1, missing[len(missing)-1]+1) {
		return fmt.Errorf("no log reports the loss of the offsets %v", missing)
	}
	if lost := slices.Concat(missing, expired); len(lost) > 0 {
		r.lost[topic] = true
		for i, rec := range want.records {
			want.records[i].optional = rec.optional || slices.Contains(lost, rec.offset)
		}
		want.start = min(want.start, got.highWatermark)
	}
	return nil
}

// compareServed returns the offsets of records, or an error for the first that no consumer may get.
func compareServed(want *topicLedger, records []*kgo.Record) (served map[int64]bool, err error) {
	served = map[int64]bool{}
	for _, got := range records {
		i := slices.IndexFunc(want.records, func(rec record) bool {
			return rec.offset == got.Offset && rec.key == string(got.Key) && rec.value == string(got.Value)
		})
		switch {
		case i < 0 && strings.HasPrefix(string(got.Value), newValuePrefix):
			continue // an attempt that got no answer may have been stored
		case i < 0:
			return nil, fmt.Errorf("%q at offset %d, where that was not acknowledged", strings.TrimSpace(string(got.Value)), got.Offset)
		case want.records[i].forbidden != "":
			return nil, fmt.Errorf("offset %d, which was %s", got.Offset, want.records[i].forbidden)
		case got.Offset < want.start:
			return nil, fmt.Errorf("offset %d, although the records below %d were deleted", got.Offset, want.start)
		case served[got.Offset]:
			return nil, fmt.Errorf("offset %d twice", got.Offset)
		}
		served[got.Offset] = true
	}
	return served, nil
}

// checkIndexes begins to read at some records, and looks them up by their timestamps.
func (r *run) checkIndexes(n *node, topic string) error {
	const step = 3
	want := r.ledger.topics[topic]
	for i, rec := range want.records {
		if i%step != 0 || rec.offset < want.start || rec.optional {
			continue
		}
		got, err := n.fetch(topic, rec.offset, 400)
		if err != nil || got.next == rec.offset {
			return errors.Join(err, fmt.Errorf("node 1 sends nothing at offset %d", rec.offset))
		}
		served, err := compareServed(want, got.records)
		if err != nil {
			return violationf("from offset %d on, node 1 serves %w", rec.offset, err)
		}
		if rec.forbidden != "" {
			continue
		}
		if !served[rec.offset] && !r.leaderMayExpire {
			return violationf("a fetch at offset %d skips that record", rec.offset)
		}
		// A marker has the present time, so the search may end at an earlier offset.
		found, err := n.listOffset(topic, rec.timestampMs)
		if err != nil {
			return fmt.Errorf("a search for the time of offset %d: %w", rec.offset, err)
		}
		if (found < 0 || found > rec.offset) && !r.leaderMayExpire {
			return violationf("a search for the time of offset %d finds offset %d", rec.offset, found)
		}
	}
	return nil
}
