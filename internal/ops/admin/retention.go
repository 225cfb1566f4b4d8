package admin

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/internal/extension/tiering"
	"github.com/tidemark-io/tidemark/internal/ops/admin/retention"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cluster/coverage"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// topicNames has, for a setting of brokers, that of topics whose default it is.
var topicNames = map[string]string{
	"log.retention.ms": "retention.ms", "log.retention.bytes": "retention.bytes", "log.cleanup.policy": "cleanup.policy",
	"log.segment.bytes": "segment.bytes", "log.roll.ms": "segment.ms", "message.max.bytes": "max.message.bytes",
	"min.insync.replicas": "min.insync.replicas", "compression.type": "compression.type",
	"unclean.leader.election.enable": "unclean.leader.election.enable",
}

// losing has the settings of topics for which consequence can say that an edit loses records.
var losing = []string{"cleanup.policy", "retention.bytes", "retention.ms", "unclean.leader.election.enable", tiering.EnableSetting}

const startOfRetention = "From now on retention deletes old records, even unread ones and a key's latest value."

// LosingEdit is an edit of a setting that may lose records. After is the value that would be in force, and Why a sentence.
type LosingEdit struct{ Setting, After, Why string }

// Losses returns the warnings of PlanSettings, for a change that is confirmed in advance. It asks the cluster only if
// the change MayHarm. What could not be counted gets a warning too, because silence would mean that nothing is lost.
func Losses(ctx context.Context, r *cluster.Reader, timeout time.Duration, of cluster.Resource, c cluster.Change) []string {
	if !MayHarm(of, c) {
		return nil
	}
	p, err := PlanSettings(ctx, r, timeout, of, c)
	if err != nil {
		return []string{"This may lose records or affect access, and the check for that failed: " + err.Error()}
	}
	if p.Typed != "" && len(p.Gaps) > 0 {
		p.warn("This may lose records that could not be counted. Could not check %s.", p.Gaps.Subjects())
	}
	return p.Warnings
}

// limits returns the values as numbers, where a negative one means no limit.
func (e edit) limits() (before, after int64, ok bool) {
	parse := func(value string) (int64, bool) {
		n, err := strconv.ParseInt(strings.TrimSpace(value), 10, 64)
		if n < 0 {
			n = math.MaxInt64
		}
		return n, err == nil
	}
	before, known := parse(e.before)
	if !known {
		before = math.MaxInt64
	}
	after, ok = parse(e.after)
	return before, after, ok
}

// gains reports whether the edit adds an item to a list.
func (e edit) gains(item string) bool {
	return strings.Contains(e.after, item) && !strings.Contains(e.before, item)
}

// consequence tells what the edit of a topic's setting does where that is easy to overlook, and
// whether it may lose records. A setting that may lose some must also be in the list losing.
func (e edit) consequence() (text string, loses bool) {
	before, after, numeric := e.limits()
	switch less := numeric && after < before; {
	case e.after == unknownDefault && (e.name == "cleanup.policy" || e.name == "retention.ms" || e.name == "retention.bytes"):
		return "The cluster does not report its default, so records may be deleted.", true
	case e.name == "cleanup.policy" && e.gains("compact") && e.gains("delete"):
		return startOfCompaction + " " + startOfRetention, true
	case e.name == "cleanup.policy" && e.gains("compact"):
		return startOfCompaction, true
	case e.name == "cleanup.policy" && e.gains("delete"):
		return startOfRetention, true
	case e.name == "unclean.leader.election.enable" && strings.EqualFold(e.after, "true") && !strings.EqualFold(e.before, "true"):
		return "A replica that lacks acknowledged records may become the leader, immediately if a partition has none.", true
	case e.endsTiering():
		return "This deletes the records that are only in the bucket, even unread ones.", true
	case e.name == "local.retention.ms" || e.name == "local.retention.bytes":
		return "It only affects what a tiered topic keeps on the brokers' disks. No record is lost.", false
	case e.name == "retention.ms" && less:
		return "Records older than " + words.Time(milliseconds(after)) + " will be deleted, even unread ones.", true
	case e.name == "retention.bytes" && less:
		return "Each partition keeps about " + words.Bytes(after) + ". Older records will be deleted, even unread ones.", true
	case e.name == "max.message.bytes" && less:
		return "Producers that send larger batches will get an error.", false
	case e.name == "min.insync.replicas" && numeric && after > before:
		return "Producers get an error while fewer replicas are in sync.", false
	}
	return "", false
}

// inheritedRetentionMs returns the shortest retention that a broker applies to topics without their own, or
// unknownDefault if a broker does not tell. The synonyms of a topic's retention.ms lack that value unless
// log.retention.ms is set, on Apache Kafka as on Tidemark.
func inheritedRetentionMs(ctx context.Context, r *cluster.Reader) string {
	const name = "log.retention.ms"
	nodes, err := r.Nodes(ctx)
	if err != nil {
		return unknownDefault
	}
	values := cluster.Each(nodes.IDs(), func(id int32) string {
		settings, _ := settingsOfBroker(ctx, r, id, append(coarser(name), name)) // without them there is no number
		return cmp.Or(valueOf(settings, name), orCoarser(cluster.Setting{Name: name}, settings).Text())
	})
	shortest := unknownDefault
	for _, value := range values {
		before, after, numeric := edit{before: shortest, after: value}.limits()
		if !numeric {
			return unknownDefault
		}
		if after <= before {
			shortest = value
		}
	}
	return shortest
}

// scope is the sorted topics that an edit applies to, with those of their settings that were read.
type scope struct {
	topics   []string
	settings map[string][]cluster.Setting
}

// weighTopic counts what some edits cost the one topic of a scope.
func (p *Plan) weighTopic(ctx context.Context, r *cluster.Reader, timeout time.Duration, of scope, edits []edit) {
	topic := of.topics[0]
	shorter := map[string]string{}
	for _, e := range edits {
		if why, loses := e.consequence(); loses {
			p.Losing = append(p.Losing, LosingEdit{e.name, e.after, why})
		}
		if p.weigh(ctx, r, e, of) {
			p.Typed = topic
		}
		if e.name == cleanupPolicy && e.gains("compact") {
			p.sampleForCompaction(ctx, r, topic)
		}
		if e.startsBucketPath() {
			p.weighBucketPath(ctx, r, timeout, topic)
		}
		if before, after, ok := e.limits(); ok && after < before && (e.name == "retention.ms" || e.name == "retention.bytes") {
			shorter[e.name] = e.after
		}
	}
	p.weighCompaction(of.settings[topic], edits)
	if slices.ContainsFunc(edits, edit.endsTiering) {
		p.weighEndOfTiering(ctx, r, topic)
	} else if len(shorter) == 0 && p.Typed != "" {
		p.tell(p.dependentsOf(ctx, r, topic).OfLoss())
	}
	if len(shorter) == 0 {
		return
	}
	reading, err := retention.Meter{Cluster: r, Timeout: cmp.Or(timeout, cluster.DefaultTimeout)}.Preview(ctx, topic, shorter)
	risks, gaps := coverage.Seen(reading)
	if err != nil {
		gaps = coverage.Gaps{cluster.GapOf("the groups", err)}
	}
	for _, risk := range risks[:min(len(risks), maxNamed)] {
		p.warn("A%s.", strings.TrimPrefix(risk.String(), "a"))
	}
	for _, risk := range risks {
		p.stake("group "+risk.Group, 1) // the number grows as the records get older
	}
	if len(risks) > maxNamed {
		p.warn("%s may lose records.", words.Of(len(risks)-maxNamed, "more group"))
	}
	if p.Gaps = append(p.Gaps, gaps...); len(risks) > 0 || len(gaps) > 0 {
		p.Typed = topic
		return
	}
	if !slices.ContainsFunc(edits, edit.endsTiering) {
		p.note("No group would lose a record.")
	}
}

// weighBrokers counts what some edits cost the topics that have no value of their own.
func (p *Plan) weighBrokers(ctx context.Context, r *cluster.Reader, whose string, edits []edit) {
	for _, e := range edits {
		if text := cmp.Or(e.backupConsequence(), e.expiryConsequence(), e.holdConsequence()); text != "" {
			p.warn("%s", text)
		}
		if e.endsHold() && p.weighEndOfHold(ctx, r) {
			p.Typed = whose
		}
	}
	edits = slices.DeleteFunc(edits, func(e edit) bool { return topicNames[e.name] == "" })
	if len(edits) == 0 {
		return
	}
	settings, gaps := allTopicSettings(ctx, r)
	p.Gaps = append(p.Gaps, gaps...)
	for _, e := range edits {
		e.name = topicNames[e.name]
		var heirs []string
		for _, topic := range slices.Sorted(maps.Keys(settings)) {
			if !slices.ContainsFunc(settings[topic], func(s cluster.Setting) bool { return s.Name == e.name && s.Layer() == "topic" }) {
				heirs = append(heirs, topic)
			}
		}
		p.note("It is the default of %s for %d of the %s that were seen.", e.name, len(heirs), words.Of(len(settings), "topic"))
		if _, loses := e.consequence(); p.weigh(ctx, r, e, scope{heirs, settings}) || loses && len(gaps) > 0 {
			p.Typed = whose
		}
	}
}

// allTopicSettings reads the settings of all topics but the internal ones.
func allTopicSettings(ctx context.Context, r *cluster.Reader) (map[string][]cluster.Setting, coverage.Gaps) {
	reading, err := r.Layout(ctx, nil)
	if err != nil {
		return nil, coverage.Gaps{cluster.GapOf("the topics", err)}
	}
	l, gaps := coverage.Seen(reading)
	var names []string
	for _, t := range l.Topics {
		if t.Err == nil && !t.Internal {
			names = append(names, t.Name)
		}
	}
	settings, unread := coverage.Seen(r.TopicSettings(ctx, names))
	return settings, append(gaps, unread...)
}

// weigh adds the consequence of an edit for some topics, and reports whether it may lose records
// that they have now.
func (p *Plan) weigh(ctx context.Context, r *cluster.Reader, e edit, of scope) bool {
	text, loses := e.consequence()
	_, limit, numeric := e.limits()
	switch {
	case text == "":
		return false
	case !loses:
		p.note("%s", text)
		p.Cautions = append(p.Cautions, e.name+": "+text)
		return false
	case !numeric:
		p.warn("%s", text)
		return true
	}
	p.note("%s", text)
	measure, name, amount := overAge, "records_over_limit", func(n int64) string { return words.Of(n, "record") }
	if e.name == "retention.bytes" {
		measure, name, amount = overSize, "bytes_over_limit", words.Bytes
	}
	over, gaps := measure(ctx, r, of, limit)
	var sum int64
	for _, n := range over {
		sum += n
	}
	if p.Gaps = append(p.Gaps, gaps...); len(gaps) == 0 {
		p.count(name, sum)
	}
	if names := slices.Sorted(maps.Keys(over)); sum > 0 {
		p.stake("topics beyond "+e.name, int64(len(names)))
		p.warn("Already past that limit: %s, in %s (%s).", amount(sum), words.Of(len(names), "topic"), strings.Join(names[:min(len(names), maxNamed)], ", "))
		if e.name == "retention.ms" {
			p.noteSegments(ctx, r, names, limit)
		} else {
			p.note("Retention deletes whole segments, so a partition can stay up to one segment above the limit.")
		}
	}
	return sum > 0 || len(gaps) > 0
}

// noteSegments tells when the records that are past a retention time go. No client can see where segments end, so that
// is certain only for a partition without newer records.
func (p *Plan) noteSegments(ctx context.Context, r *cluster.Reader, topics []string, ms int64) {
	logs, _ := coverage.Seen(r.Bounds(ctx, topics...)) // the caller has noted the gaps
	old, _ := olderThan(ctx, r, logs, time.Now().Add(-milliseconds(ms)))
	var now, later int64
	for topic, expired := range old {
		whole := spansOf(logs, topic)
		for partition, s := range expired {
			if s == whole[partition] {
				now += s.len()
			} else {
				later += s.len()
			}
		}
	}
	if now > 0 {
		p.note("The next retention check deletes %s.", words.Of(now, "record"))
	}
	if later > 0 {
		p.note("Retention deletes whole segments, so up to %s will stay until the newest record in the same segment expires.", words.Of(later, "old record"))
	}
}

// overAge counts the offsets before the first record that is younger than ms, for topics that have any.
func overAge(ctx context.Context, r *cluster.Reader, of scope, ms int64) (map[string]int64, coverage.Gaps) {
	logs, gaps := coverage.Seen(r.Bounds(ctx, of.topics...))
	old, unread := olderThan(ctx, r, logs, time.Now().Add(-milliseconds(ms)))
	over := map[string]int64{}
	for topic, s := range old {
		if s.len() > 0 {
			over[topic] = s.len()
		}
	}
	return over, append(gaps, unread...)
}

// overSize counts the bytes by which the largest replica of each partition exceeds a limit, with those in the bucket.
func overSize(ctx context.Context, r *cluster.Reader, of scope, limit int64) (map[string]int64, coverage.Gaps) {
	nodes, err := r.Nodes(ctx)
	if err != nil {
		return nil, coverage.Gaps{cluster.GapOf("the brokers", err)}
	}
	dirs, gaps := coverage.Seen(r.LogDirs(ctx, nodes.IDs()))
	largest, over := map[cluster.TopicPartition]int64{}, map[string]int64{}
	for _, d := range dirs {
		for at, size := range d.Sizes {
			largest[at] = max(largest[at], size)
		}
	}
	tiered, untold := tieredSizes(ctx, r, of)
	maps.Copy(largest, tiered)
	gaps = append(gaps, untold...)
	for at, size := range largest {
		if _, asked := slices.BinarySearch(of.topics, at.Topic); asked && size > limit {
			over[at.Topic] += size - limit
		}
	}
	return over, gaps
}
