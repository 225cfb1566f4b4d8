package health

import (
	"fmt"
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/finding"
	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/extension/strayreport"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cluster/logstate"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// unservedReplicas reports replicas that have no log or lack records, although the metadata may call them in sync.
func (j *judge) unservedReplicas() {
	for _, m := range j.AllBrokers {
		for _, hasLog := range []bool{false, true} {
			replicas := slices.DeleteFunc(slices.Clone(j.Unserved), func(u cluster.UnservedReplica) bool {
				return u.Broker != m.ID || u.HasLog != hasLog
			})
			if len(replicas) > 0 {
				j.unservedOn(m.ID, replicas)
			}
		}
	}
}

func (j *judge) unservedOn(broker int32, replicas []cluster.UnservedReplica) {
	count := words.Of(len(replicas), "replica")
	if len(replicas) >= strayreport.MaxUnserved {
		count = "At least " + count
	}
	kind, state := finding.ReplicasOffline, "has no log"
	summary := fmt.Sprintf("%s on broker %d %s no log.", count, broker, pick(len(replicas), "has", "have"))
	if replicas[0].HasLog {
		kind, state = finding.RecordsMissing, "is missing records"
		summary = fmt.Sprintf("%s on broker %d %s missing records.", count, broker, pick(len(replicas), "is", "are"))
	}
	leading := len(slices.DeleteFunc(slices.Clone(replicas), func(u cluster.UnservedReplica) bool { return !j.leads(u) }))
	f := j.causes[broker]
	if kind == finding.ReplicasOffline && f != nil && (f.Kind == finding.DiskFull || f.Kind == finding.DiskOffline) {
		f.absorb(summary)
	} else if f = j.problem(kind, Broker(broker), "%s", summary); leading == 0 {
		f.Severity = finding.Warning // clients read from the leaders
	}
	if leading > 0 {
		f.absorb("Consumers cannot read all records of " + words.Of(leading, "partition") + ".")
	}
	sharing := map[string]int{}
	for _, u := range replicas {
		sharing[u.Cause]++
	}
	for _, u := range replicas {
		if n := sharing[u.Cause]; n > 0 {
			line := closed(fmt.Sprintf("%s/%d on broker %d %s: %s", u.Topic, u.Partition, broker, state, u.Cause))
			if n > 1 {
				line += " The same goes for " + words.Count(n-1) + " more."
			}
			f.Details = append(f.Details, line)
			delete(sharing, u.Cause)
		}
	}
	j.blame(broker, f)
}

// leads reports whether clients depend on a replica: no other one is known to lead its partition.
func (j *judge) leads(u cluster.UnservedReplica) bool {
	t := j.Topic(u.Topic)
	return t == nil || !slices.ContainsFunc(t.Partitions, func(p cluster.Partition) bool {
		return p.ID == u.Partition && p.Leader >= 0 && p.Leader != u.Broker
	})
}

func (j *judge) keptRecords() {
	if len(j.Kept) == 0 {
		return
	}
	f := j.problem(finding.RecordsMissing, Cluster, "%s %s committed records that the leader is missing.",
		words.Of(len(j.Kept), "follower"), pick(len(j.Kept), "has", "have"))
	for _, k := range j.Kept {
		f.Details = append(f.Details, fmt.Sprintf("%s/%d: leader %d lacks offsets %d to %d, which broker %d has.", k.Topic, k.Partition, k.Leader, k.From, k.End-1, k.Broker))
	}
	f.Action = "The follower becomes leader soon, unless the leader has committed other records. Then choose: " + closed(strayreport.KeptRemedy)
}

// troubledLogs gives one finding for each kind of trouble with mirrors and tiered storage.
func (j *judge) troubledLogs() {
	by := map[finding.Kind][]cluster.TroubledLog{}
	for _, l := range j.Logs {
		kind := finding.TieredUploadsLate
		switch {
		case l.Condition == logstate.Held:
			kind = finding.MirrorHeld
		case l.NeedsAttention():
			kind = finding.TieredReadsFailing
		case l.Mirror != nil:
			kind = finding.MirrorDisconnected
		}
		by[kind] = append(by[kind], l)
	}
	for _, c := range []struct {
		kind    finding.Kind
		summary string
	}{
		{finding.TieredReadsFailing, "Tiered storage is failing for %s."},
		{finding.TieredUploadsLate, "Uploads to tiered storage are stalled for %s."},
		{finding.MirrorHeld, "Mirroring is on hold for %s."},
		{finding.MirrorDisconnected, "Mirroring is not running for %s."},
	} {
		logs := by[c.kind]
		if len(logs) == 0 {
			continue
		}
		f := j.risk(c.kind, Cluster, c.summary, words.Of(len(logs), "partition"))
		inUse := func(l cluster.TroubledLog) bool { return l.Mirror == nil || l.Mirror.State != mirroring.Stopped }
		switch f.FailsCheck = logs[0].NeedsAttention(); {
		case f.FailsCheck:
		case slices.ContainsFunc(logs, inUse):
			f.Severity = finding.Warning
		default:
			f.Severity = finding.Info // a cut-over has stopped these mirrors
		}
		for _, l := range logs {
			f.Details = append(f.Details, join(closed(fmt.Sprintf("%s/%d %s", l.Topic, l.Partition, l.Text)), sentence(l.Fix)))
		}
	}
}

// buckets reports the brokers that cannot use the bucket. If tiered storage fails, they are its cause.
func (j *judge) buckets() {
	var brokers []int32
	var details []string
	for _, b := range j.BucketFaults {
		state := "cannot read the bucket"
		if b.Wrong {
			state = "is not using the cluster's bucket"
		}
		brokers, details = append(brokers, b.Broker), append(details, closed(fmt.Sprintf("Broker %d %s: %s", b.Broker, state, b.Cause)))
	}
	if len(brokers) == 0 {
		return
	}
	if f := j.find(finding.TieredReadsFailing, Cluster); f != nil {
		f.Cause = join(firstOf(details)...)
		return
	}
	f := j.problem(finding.BucketUnavailable, Cluster, "The bucket is unavailable to %s.", named("broker", brokers))
	f.Details, f.Action = details, `Test it with "tidemark tiered check URL".`
}

// bypassedBucket reports failures of replication through the bucket. They fail the check only while they last.
func (j *judge) bypassedBucket() {
	var direct, resumed []int32
	var details []string
	for _, b := range j.PackFaults {
		if b.Resumed {
			resumed = append(resumed, b.Broker)
		} else {
			direct = append(direct, b.Broker)
		}
		details = append(details, closed(fmt.Sprintf("Broker %d: %s", b.Broker, b.Cause)))
	}
	var f *Finding
	switch {
	case len(direct) > 0:
		f = j.problem(finding.BucketBypassed, Cluster, "Replication bypasses the bucket on %s.", named("broker", direct))
		f.Impact = "Topics with replication.path=bucket replicate directly, which loses nothing but costs cross-zone traffic."
	case len(resumed) > 0:
		f = j.risk(finding.BucketBypassed, Cluster, "Replication through the bucket failed recently on %s, and has resumed.", named("broker", resumed))
	default:
		return
	}
	f.Details, f.Action = details, `Check the store, and remote.log.storage.url and the keys on those brokers.`
}
