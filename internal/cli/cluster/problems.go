package cluster

import (
	"fmt"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/extension/strayreport"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// maxKeptShown is how many followers are named that keep records which their leaders lack.
const maxKeptShown = 10

// maxUnservedShown is how many replicas are named that have no log or a gap. Each comes with its remedy.
const maxUnservedShown = 5

// problems returns what is wrong with a cluster, the worst first.
func (d *description) problems(nowMs int64) []string {
	all := []string{}
	add := func(format string, args ...any) { all = append(all, fmt.Sprintf(format, args...)) }
	if d.outage != "" {
		add("%s", d.outage)
	}
	for _, k := range d.Kept[:min(len(d.Kept), maxKeptShown)] {
		add("%s/%d: leader %d lacks the committed offsets %d to %d, which its follower on broker %d keeps", k.Topic, k.Partition, k.Leader, k.From, k.End-1, k.Broker)
	}
	if more := len(d.Kept) - maxKeptShown; more > 0 {
		add("%s with committed records that the leader lacks (the JSON output lists them)", words.Of(more, "other follower"))
	}
	for _, u := range d.Unserved[:min(len(d.Unserved), maxUnservedShown)] {
		state := "has no log"
		if u.HasLog {
			state = "lacks records"
		}
		add("%s/%d on broker %d %s: %s", u.Topic, u.Partition, u.Broker, state, u.Cause)
	}
	if more := len(d.Unserved) - maxUnservedShown; more > 0 {
		add("%s without a log or with missing records (the JSON output lists up to %d of each broker)", words.Of(more, "other replica"), strayreport.MaxUnserved)
	}
	for _, f := range d.BucketFaults {
		if f.Wrong {
			add("broker %d does not have the bucket of the cluster: %s", f.Broker, f.Cause)
		} else {
			add("broker %d cannot read the bucket: %s", f.Broker, f.Cause)
		}
	}
	for _, differing := range d.Differences {
		add("broker %d %v", differing.Broker, differing.Difference)
	}
	all = append(all, logSentences(d.Logs, true)...)
	for _, b := range d.Unhealthy {
		add("broker %d %s: %s", b.Broker, b.Problem, b.Fix)
	}
	if p := d.Partitions; p != nil {
		if p.Leaderless > 0 {
			add("%s without a leader", words.Of(p.Leaderless, "partition"))
		}
		if p.BelowMinISR > 0 {
			add("%s below min ISR", words.Of(p.BelowMinISR, "partition"))
		}
		if others := len(p.Lacking) - p.Leaderless - p.BelowMinISR; others > 0 {
			add("%s with a replica that is not in sync", words.Of(others, "partition"))
		}
	}
	for _, b := range d.Fenced {
		add("broker %d is down", b.ID)
	}
	for _, short := range d.Shortages {
		add("broker %d %v", short.Broker, short.Shortage)
	}
	for _, b := range d.Lagging {
		add("the metadata of broker %d stays behind by %s, so it misleads clients: look at its log, and at its way to the controllers",
			b.Broker, words.Of(b.MissingRecords, "record"))
	}
	if d.Quorum != nil {
		for _, b := range d.Quorum.Behind(nowMs) {
			add("%v", b)
		}
	}
	if d.Health != nil {
		all = append(all, d.Health.faults...)
	}
	return append(all, d.Backups.Problems()...)
}

// usualReplicas is what the internal topics get in a cluster of three or more brokers.
const usualReplicas = 3

// thinTopics warns of internal topics that have fewer replicas than they could.
func thinTopics(topics []cluster.Topic, brokers int) (warnings []string) {
	could := min(usualReplicas, brokers)
	for _, t := range topics {
		fewest := could
		for _, p := range t.Partitions {
			fewest = min(fewest, len(p.Replicas))
		}
		if !t.Internal || fewest == could {
			continue
		}
		command := "tidemark change plan grow"
		if could != usualReplicas {
			command += fmt.Sprint(" --to ", could)
		}
		warnings = append(warnings, fmt.Sprintf("%s has %s and could have %d: see %q", t.Name, words.Of(fewest, "replica"), could, command))
	}
	return warnings
}

func strayWarnings(strays []cluster.Strays) []string {
	warnings := []string{}
	for _, s := range strays {
		warnings = append(warnings, fmt.Sprintf("broker %d keeps %s of %s in %s/*-stray: nothing serves or deletes them",
			s.Broker, words.Of(s.Count, "stray log"), words.Bytes(s.SizeBytes), s.Path))
	}
	return warnings
}

func showHealth(a *app.App, d *description) {
	if d.Health != nil {
		d.Health.show(a, len(d.Fenced) > 0, len(d.Unserved) > 0)
	}
	for _, w := range d.Warnings {
		a.Printf("warning: %s\n", w)
	}
	for _, p := range d.Problems {
		a.Printf("problem: %s\n", p)
	}
	if len(d.Kept) > 0 {
		a.Printf("A follower that keeps committed records soon leads, unless its leader has committed others. Then choose: %s.\n", strayreport.KeptRemedy)
	}
	showLeaderless(a, d)
	showReplacements(a, d)
}
