package handover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/tidemark-io/tidemark/internal/ops/access"
	"github.com/tidemark-io/tidemark/internal/ops/change/staged"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/ops/mirror"
	"github.com/tidemark-io/tidemark/internal/security/acl"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// This file finds what clients would meet in the cluster that takes over, apart from records and topic settings.

// maxNamed bounds the quotas, ACLs or topics that one sentence names.
const maxNamed = 10

func someOf(all []string, separator string) string {
	if len(all) > maxNamed {
		return fmt.Sprintf("%s%sand %d more", strings.Join(all[:maxNamed], separator), separator, len(all)-maxNamed)
	}
	return strings.Join(all, separator)
}

// inTarget returns the flags that let a command work on the cluster that takes over.
func (h *Engine) inTarget() string {
	if h.toSource() {
		return " --context " + h.pair.Name
	}
	return h.t.ClusterFlags
}

// ofLeft marks gaps as those of the cluster that is left.
func (h *Engine) ofLeft(gaps cover.Gaps) cover.Gaps {
	if h.toSource() {
		return gaps
	}
	return mirror.AtSource(gaps)
}

// readGroupSettings compares the settings of the groups of a reading in both clusters.
func (h *Engine) readGroupSettings(ctx context.Context, r *staged.HandoverReading) {
	left, target := h.names()
	for _, g := range r.Groups {
		noun := "group " + g.Name
		if g.Share {
			noun = "share " + noun
		}
		limited, cancel := context.WithTimeout(ctx, 2*h.t.Timeout)
		mismatches, err := h.sides().GroupMismatches(limited, g.Name, g.Type)
		cancel()
		if errors.Is(err, kerr.GroupAuthorizationFailed) {
			r.Differences = append(r.Differences, "SETTINGS: those of "+noun+" cannot be compared. "+
				"Allow your users in both clusters DescribeConfigs on it")
		} else if err != nil {
			r.Gaps = append(r.Gaps, cluster.GapOf("the settings of "+noun, err))
		}
		for _, m := range mismatches {
			r.Differences = append(r.Differences, fmt.Sprintf("SETTINGS: %s has %s=%q in %s, and %q in %s. Copy it with "+
				"\"tidemark config set --group %s %s=%s%s\"",
				noun, m.Name, m.Left, left, m.Target, target, words.Shell(g.Name), m.Name, words.Shell(m.Left), h.inTarget()))
		}
	}
}

// readPrerequisites adds the differences that take requests about the whole cluster. They are read for the plan and
// once in each run of the step "stop", and never while producers wait.
func (h *Engine) readPrerequisites(ctx context.Context, r *staged.HandoverReading) {
	if h.prerequisites == nil {
		ctx, cancel := context.WithTimeout(ctx, 10*h.t.Timeout)
		defer cancel()
		found := &staged.HandoverReading{Logs: slices.Clone(r.Logs), Groups: r.Groups}
		h.readProducers(ctx, found)
		h.readQuotas(ctx, found)
		h.readACLs(ctx, found)
		h.readUnreplicated(ctx, found) // the drain needs it, so a refusal must show before clients stop
		if len(found.Gaps) > 0 {
			r.Gaps = append(r.Gaps, found.Gaps...)
			return
		}
		h.prerequisites = found
	}
	r.Differences = append(r.Differences, h.prerequisites.Differences...)
}

// readProducers names the topics that stay behind although a producer of the plan's topics writes to them.
func (h *Engine) readProducers(ctx context.Context, r *staged.HandoverReading) {
	left, target := h.names()
	others, gaps := cover.Seen(mirror.OtherTopicsOfProducers(ctx, h.sides().Source, h.plan.Handover.Names()))
	gaps, refused := mirror.WithoutRefusals(gaps)
	r.Gaps = append(r.Gaps, h.ofLeft(gaps)...)
	if refused {
		r.Differences = append(r.Differences, fmt.Sprintf("UNCHECKED: %s refuses DescribeProducers. Make sure yourself that no "+
			"producer of these topics also writes to a topic that does not move", left))
	}
	if !h.toSource() {
		others = slices.DeleteFunc(others, func(topic string) bool { return h.takesWrites(ctx, topic) })
	}
	if len(others) > 0 {
		r.Differences = append(r.Differences, fmt.Sprintf("PRODUCER: a producer of these topics also writes to %s, which this "+
			"change leaves in %s. After its restart it sends those records to %s, where they are refused or never read. Move "+
			"all its topics at once, or give the others a producer of their own", someOf(others, ", "), left, target))
	}
}

// takesWrites reports whether a topic is known to be an ordinary one here, as after an earlier cut-over.
func (h *Engine) takesWrites(ctx context.Context, topic string) bool {
	reading, err := mirror.ReadTopics(ctx, h.t.Cluster, []string{topic})
	found, _ := cover.Seen(reading)
	return err == nil && len(found) == 1 && !found[0].Mirror.IsMirror()
}

func (h *Engine) readQuotas(ctx context.Context, r *staged.HandoverReading) {
	missing, err := h.sides().MissingQuotas(ctx)
	if !h.compared(r, "quotas", err) || len(missing) == 0 {
		return
	}
	var commands []string
	for _, args := range missing {
		commands = append(commands, "\"tidemark quota set "+args+h.inTarget()+"\"")
	}
	left, target := h.names()
	r.Differences = append(r.Differences, fmt.Sprintf("QUOTAS: %s lacks %s of %s, or has other limits. Copy them with %s",
		target, words.Of(len(missing), "quota"), left, someOf(commands, ", ")))
}

func (h *Engine) readACLs(ctx context.Context, r *staged.HandoverReading) {
	var resources []acl.Resource
	for _, topic := range h.plan.Handover.Names() {
		resources = append(resources, acl.Topic.Named(topic))
	}
	for _, g := range r.Groups {
		resources = append(resources, acl.Group.Named(g.Name))
	}
	missing, denials, err := h.sides().CompareACLs(ctx, resources)
	if !h.compared(r, "ACLs", err) {
		return
	}
	ofLogin := func(e acl.Entry) bool { return e.Principal == h.plan.Handover.Login } // that user only copies
	if missing = slices.DeleteFunc(missing, ofLogin); len(missing) > 0 {
		r.Differences = append(r.Differences, h.lacksACLs(missing))
	}
	denials = access.Without(denials, h.plan.Handover.Denials) // the change lifts the fence itself
	if denials = slices.DeleteFunc(denials, ofLogin); len(denials) > 0 {
		left, target := h.names()
		r.Differences = append(r.Differences, fmt.Sprintf("ACLS: %s denies what clients of these topics may do in %s: %s. Remove or "+
			"narrow each such ACL; \"tidemark acl list%s\" shows them", target, left, someACLs(denials), h.inTarget()))
	}
}

// lacksACLs returns the sentence on ACLs that the cluster that takes over does not have.
func (h *Engine) lacksACLs(missing []acl.Entry) string {
	var commands []string
	for _, e := range missing {
		if line, ok := access.Line(e); ok {
			commands = append(commands, "\"tidemark acl "+line+h.inTarget()+"\"")
		}
	}
	remedy := "Add them there"
	if len(commands) == len(missing) {
		remedy = "Add them with " + someOf(commands, ", ")
	}
	left, target := h.names()
	return fmt.Sprintf("ACLS: %s lacks %s that clients of these topics have in %s: %s. %s",
		target, words.Of(len(missing), "ACL"), left, someACLs(missing), remedy)
}

func someACLs(entries []acl.Entry) string {
	var sentences []string
	for _, e := range entries {
		sentences = append(sentences, access.Sentence(e))
	}
	return someOf(sentences, "; ")
}

// compared reports whether quotas or ACLs could be read. If a cluster refuses that, the plan says so, and nothing stops:
// no record is lost through either, and hosted services keep both outside Kafka's protocol.
func (h *Engine) compared(r *staged.HandoverReading, what string, err error) bool {
	if err == nil {
		return true
	}
	gaps, refused := mirror.WithoutRefusals(cover.Gaps{cluster.GapOf("the "+what, err)})
	if refused || errors.Is(err, kerr.ClusterAuthorizationFailed) || cluster.Unsupported(err) {
		h.uncompared = append(h.uncompared, fmt.Sprintf("the %s of the two clusters are not compared: %v", what, err))
		return false
	}
	r.Gaps = append(r.Gaps, gaps...)
	return false
}
