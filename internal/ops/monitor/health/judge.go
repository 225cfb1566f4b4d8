package health

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/extension/finding"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// Input is what Judge decides on.
type Input struct {
	*cluster.Status
	// Losses are those in the history that nobody has acknowledged, the oldest first.
	Losses []Loss
	// Flags point a suggested command at this cluster. They are empty or begin with a space.
	Flags string
}

// Loss is an event that has lost records, or may have.
type Loss struct {
	At   time.Time
	Text string
}

type judge struct {
	Input
	found []*Finding
	// causes has, for each node, the finding that explains why it is out of sync.
	causes map[int32]*Finding
	// coversWrites has the findings whose impact says already that writes are blocked, or may be.
	coversWrites map[*Finding]bool
}

// Judge returns what is wrong with a cluster, the largest impact first. A healthy cluster has no findings.
func Judge(in Input) []Finding {
	j := &judge{Input: in, causes: map[int32]*Finding{}, coversWrites: map[*Finding]bool{}}
	// Root causes come first, because the symptoms look for them. The first finding about a node is its cause.
	for _, step := range []func(){
		j.outage, j.addresses, j.brokersDown, j.disks, j.unhealthyBrokers, j.unservedReplicas, j.laggingMetadata,
		j.offlinePartitions, j.underMinISR, j.blockedWrites, j.underReplicated,
		j.losses, j.keptRecords, j.troubledLogs, j.buckets, j.bypassedBucket, j.restorePoints,
		j.acls, j.certificates, j.memory, j.differences, j.setUp,
	} {
		step()
	}
	all := make([]Finding, len(j.found))
	for i, f := range j.found {
		all[i] = *f
		all[i].Details = firstOf(f.Details)
	}
	Sort(all)
	return all
}

// Sort orders findings by severity, and then by the impact of their kind. It is stable.
func Sort(findings []Finding) {
	rank := map[finding.Kind]int{}
	for i, spec := range finding.All() {
		rank[spec.Kind] = i
	}
	slices.SortStableFunc(findings, func(a, b Finding) int {
		return cmp.Or(cmp.Compare(b.Severity.Rank(), a.Severity.Rank()), cmp.Compare(rank[a.Kind], rank[b.Kind]))
	})
}

// problem adds a finding that fails the check.
func (j *judge) problem(kind finding.Kind, subject Subject, format string, args ...any) *Finding {
	f := j.risk(kind, subject, format, args...)
	f.FailsCheck = true
	return f
}

// risk adds a finding that does not fail the check. If there is one of that kind and subject, it gets another detail.
func (j *judge) risk(kind finding.Kind, subject Subject, format string, args ...any) *Finding {
	summary := fmt.Sprintf(format, args...)
	if f := j.find(kind, subject); f != nil {
		f.Details = append(f.Details, summary)
		return f
	}
	f := &Finding{Kind: kind, Severity: kind.Spec().Severity, Subject: subject, Summary: summary}
	j.found = append(j.found, f)
	return f
}

func (j *judge) find(kind finding.Kind, subject Subject) *Finding {
	if i := slices.IndexFunc(j.found, func(f *Finding) bool { return f.Kind == kind && f.Subject == subject }); i >= 0 {
		return j.found[i]
	}
	return nil
}

// blame makes f the cause of a node's symptoms, unless it has one.
func (j *judge) blame(node int32, f *Finding) {
	if j.causes[node] == nil {
		j.causes[node] = f
	}
}

// absorb adds a symptom to the impact of its cause.
func (f *Finding) absorb(impact string) {
	f.Impact, f.FailsCheck = join(f.Impact, impact), true
}

func (j *judge) losses() {
	if len(j.Losses) == 0 {
		return
	}
	f := j.problem(finding.RecordsLost, Cluster, "Records were lost, or may have been: %s unacknowledged.", are(len(j.Losses), "event"))
	for _, l := range slices.Backward(j.Losses) {
		f.Details = append(f.Details, closed(words.Time(max(0, j.At.Sub(l.At)))+" ago: "+l.Text))
	}
	f.Action = `Review the loss with "tidemark history", then run "tidemark history acknowledge".`
}
