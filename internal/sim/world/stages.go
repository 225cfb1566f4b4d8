package world

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/tidemark-io/tidemark/internal/sim/machine"
	"github.com/tidemark-io/tidemark/internal/sim/promise"
)

const (
	leftTopic  = "_left"
	rightTopic = "_right"
	// stageLasts is less than any session, and than the timeout of a stage's transaction.
	stageLasts = 5500 * time.Millisecond
	// expiryCheck is how often a coordinator looks for expired offsets, and briefRetention is that of a stage's old client.
	expiryCheck    = 500 * time.Millisecond
	briefRetention = 500 * time.Millisecond
)

// stageScripts each build up a state in a group of their own, ask for handovers, and require that all that was confirmed
// is still so.
var stageScripts = []func(*stage){
	(*stage).transaction,
	(*stage).consumerRebalance,
	(*stage).transaction,
	(*stage).classicRestart,
	(*stage).transaction,
	(*stage).streamsRebalance,
}

// stage is a visit whose requests must all succeed. It ends at the first that does not, and then asks and judges nothing.
type stage struct {
	visit
	// oldest is a client whose commits have a retention time.
	oldest *caller
	// partitions are those of leftTopic and rightTopic.
	partitions [2]*partition
	// commits counts those of all scripts, so that no two are alike.
	commits int32
}

// stageSettings let offsets expire, unless the run has a probe that counts the generations of an empty group. The check
// deletes such a group.
func stageSettings(n *node) []string {
	settings := slices.Concat(streamsSettings(n), memberSettings(n))
	if !n.w.hasInAnyTheme("classic-members", classicPercent) {
		settings = append(settings, fmt.Sprint("offsets.retention.check.interval.ms=", expiryCheck.Milliseconds()))
	}
	return settings
}

func prepareStages(w *world) {
	w.createProbed(leftTopic)
	w.createProbed(rightTopic)
}

// playStages plays the scripts in turn.
func playStages(ps *probes) {
	s := &stage{partitions: [2]*partition{ps.onlyPartitionOf(leftTopic), ps.onlyPartitionOf(rightTopic)}}
	s.connect(ps)
	for i := ps.Random.IntN(len(stageScripts)); !ps.isOver; i++ {
		s.nobody = claim{group: fmt.Sprint("stage-", i), epoch: -1, reads: s.partitions[0]}
		s.endsAt = machine.Now() + stageLasts
		stageScripts[i%len(stageScripts)](s)
		if s.isOn() {
			s.count("stages that are played to their end")
		}
		ps.pause(2 * time.Second)
	}
}

func (s *stage) connect(ps *probes) {
	logs := []string{leftTopic, rightTopic, offsetsLog, transactionLog}
	s.caller = ps.newCaller("actor", logs)
	s.older = ps.newCaller("older actor", logs, olderVersions())
	versions := kversion.V3_7_0()
	versions.SetMaxKeyVersion(kmsg.OffsetCommit.Int16(), 4)
	s.oldest = ps.newCaller("oldest actor", logs, kgo.MaxVersions(versions))
}

// maybeHandOver asks for a handover of one of the topics, in percent of its calls.
func (s *stage) maybeHandOver(percent int, topics ...string) {
	if s.isOn() && s.Chance(percent) {
		s.handOver(pick(s.world, topics...))
		s.reconnect()
	}
}

// reconnect follows a handover. After a restart, the next request on an old connection would get no answer.
func (s *stage) reconnect() {
	if len(s.nodes) > 1 {
		return
	}
	for _, c := range []*caller{s.caller, s.older, s.oldest} {
		c.client.Close()
	}
	s.connect(s.probes)
}

func (s *stage) isOn() bool { return machine.Now() < s.endsAt }

func (s *stage) giveUp() { s.endsAt = 0 }

func (s *stage) require(holds bool, kept promise.Promise, format string, args ...any) {
	if !holds && s.isOn() {
		s.broken(kept, "in %s, %s", s.nobody.group, fmt.Sprintf(format, args...))
	}
}

// readingKeys are those of the requests that change nothing, however late they arrive.
var readingKeys = []kmsg.Key{kmsg.OffsetFetch, kmsg.ListOffsets, kmsg.DescribeGroups, kmsg.DescribeTransactions}

// obtain repeats a request until the newest leader confirms it. A refused one may have taken effect, but not later.
func obtain[R kmsg.Response](s *stage, c *caller, topic string, request kmsg.Request, about string) (answer R, ok bool) {
	onlyReads := slices.Contains(readingKeys, kmsg.Key(request.Key()))
	for s.isOn() {
		var err error
		switch answer, err = ask[R](c, topic, request, about); {
		case err == nil && c.isBinding:
			return answer, true
		case err == nil, errors.Is(err, kerr.ConcurrentTransactions):
			time.Sleep(50 * time.Millisecond)
		case kerr.IsRetriable(err), errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, errNoAnswer) && onlyReads:
		default:
			s.giveUp()
		}
	}
	return answer, false
}

// send is obtain for those who need nothing of the answer.
func (s *stage) send(c *caller, topic string, request kmsg.Request, about string) {
	obtain[kmsg.Response](s, c, topic, request, about)
}

// committedOffset is all that a commit stores for a client.
type committedOffset struct {
	offset      int64
	leaderEpoch int32
	metadata    string
}

// groupOffsets has those of a group, by topic.
type groupOffsets map[string]committedOffset

// nextOffset is as often below the last one as above it.
func (s *stage) nextOffset() committedOffset {
	s.commits++
	return committedOffset{s.Random.Int64N(100), s.commits, fmt.Sprint("commit ", s.commits)}
}

// commitAsOperator commits for a group without members.
func (s *stage) commitAsOperator(p *partition) committedOffset {
	o := s.nextOffset()
	request := commitRequest(s.nobody.group, "", -1, p, o.offset)
	request.Topics[0].Partitions[0].LeaderEpoch = o.leaderEpoch
	request.Topics[0].Partitions[0].Metadata = &o.metadata
	s.send(pick(s.world, s.caller, s.older), offsetsLog, request, fmt.Sprintf("of %v in %v for group %s", o, p, s.nobody.group))
	return o
}

// commitBriefly commits an offset that expires soon, unless a member subscribes to its topic.
func (s *stage) commitBriefly() {
	request := commitRequest(s.nobody.group, "", -1, s.nobody.reads, 1)
	request.RetentionTimeMillis = briefRetention.Milliseconds()
	s.send(s.oldest, offsetsLog, request, "with a short retention for group "+s.nobody.group)
}

// fetchOffsets asks for all offsets of the group, or names the partitions.
func (s *stage) fetchOffsets(requireStable bool) groupOffsets {
	request := offsetFetchRequest(s.nobody.group, s.partitions[0].topic)
	request.RequireStable = requireStable
	asked := &request.Groups[0]
	asked.Topics = append(asked.Topics, offsetFetchRequest("", s.partitions[1].topic).Groups[0].Topics...)
	if s.Chance(50) {
		asked.Topics = nil
	}
	answer, ok := obtain[*kmsg.OffsetFetchResponse](s, pick(s.world, s.caller, s.older), offsetsLog, request, "of group "+s.nobody.group)
	if !ok {
		return nil
	}
	offsets := groupOffsets{}
	for _, t := range answer.Groups[0].Topics {
		for _, p := range s.partitions {
			switch told := first(t.Partitions); {
			case told.ErrorCode != 0:
				s.giveUp()
			case (t.Topic == p.Topic || t.TopicID == p.topic.id) && told.Offset >= 0 && told.Metadata != nil:
				offsets[p.Topic] = committedOffset{told.Offset, told.LeaderEpoch, *told.Metadata}
			}
		}
	}
	return offsets
}

func (s *stage) requireOffsets(kept promise.Promise, want groupOffsets) {
	got := s.fetchOffsets(false)
	isExcused := s.partitions[0].maySetGroupsBack || s.partitions[1].maySetGroupsBack
	s.require(isExcused || maps.Equal(got, want), kept, "the offsets should be %v, and are %v", want, got)
}

// guardOffsets is called when the group has a member. Its result requires that nothing has taken the offsets since then.
func (s *stage) guardOffsets() (requireKept func()) {
	offsets := s.fetchOffsets(true)
	dueAt := machine.Now() + briefRetention + expiryCheck
	return func() {
		s.refuse(promise.CommitStays, s.nobody, claim.deleteGroup, claim.offsetDelete)
		time.Sleep(min(dueAt, s.endsAt) - machine.Now())
		s.requireOffsets(promise.CommitStays, offsets)
	}
}
