package mirror

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/ops/access"
	"github.com/tidemark-io/tidemark/internal/ops/admin"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/security/acl"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// This file compares what the two clusters of a Pair have set for clients: the settings of groups, quotas and ACLs. A
// mirror copies none of them, because they take rights over the whole cluster, and often should differ.

// shareSettings decide which records the workers of a share group get, and where those go that they give up. They are
// compared also if only the group here sets them.
var shareSettings = []string{"errors.deadletterqueue.topic.name", "share.auto.offset.reset", "share.isolation.level"}

// GroupMismatches returns the settings that the source has given a group, and that have another value here. A classic
// group has none: its clients have its settings.
func (p *Pair) GroupMismatches(ctx context.Context, group, groupType string) ([]Mismatch, error) {
	if !slices.Contains([]string{cluster.Consumer, cluster.ShareGroup, cluster.Streams}, groupType) {
		return nil, nil
	}
	of := cluster.Resource{Type: kmsg.ConfigResourceTypeGroupConfig, Name: group}
	theirs, err := p.Source.Settings(ctx, of)
	if err != nil {
		return nil, err
	}
	theirs = slices.DeleteFunc(theirs, func(s cluster.Setting) bool {
		chosen := s.Layer() == "group" && !strings.HasSuffix(s.Name, ".set.by") // the controller sets those
		return !chosen && (groupType != cluster.ShareGroup || !slices.Contains(shareSettings, s.Name))
	})
	if len(theirs) == 0 {
		return nil, nil
	}
	ours, err := p.Here.Settings(ctx, of)
	if err != nil && !errors.Is(err, kerr.InvalidRequest) { // Kafka 3 knows no settings of groups
		return nil, err
	}
	left := valuesOf(theirs)
	target := valuesOf(ours)
	var found []Mismatch
	for _, s := range theirs {
		if left[s.Name] != target[s.Name] {
			found = append(found, Mismatch{Name: s.Name, Left: left[s.Name], Target: target[s.Name]})
		}
	}
	return found, nil
}

// MissingQuotas returns the quotas of the source that this cluster lacks or has with other limits, each as the
// arguments of "tidemark quota set".
func (p *Pair) MissingQuotas(ctx context.Context) ([]string, error) {
	theirs, err := admin.Quotas(ctx, p.Source)
	if err != nil || len(theirs) == 0 {
		return nil, err
	}
	ours, err := admin.Quotas(ctx, p.Here)
	if err != nil {
		return nil, err
	}
	limitsHere := map[string]map[string]float64{}
	for _, q := range ours {
		limitsHere[q.Entity.String()] = q.Limits
	}
	var missing []string
	for _, q := range theirs {
		args := entityFlags(q.Entity)
		differs := false
		for _, name := range slices.Sorted(maps.Keys(q.Limits)) {
			differs = differs || q.Limits[name] != limitsHere[q.Entity.String()][name]
			args = append(args, name+"="+strconv.FormatFloat(q.Limits[name], 'f', -1, 64))
		}
		if differs {
			missing = append(missing, strings.Join(args, " "))
		}
	}
	return missing, nil
}

func entityFlags(e admin.Entity) (args []string) {
	add := func(flag string, name *string) {
		if name != nil {
			args = append(args, flag, words.Shell(*name))
		}
	}
	add("--user", e.User)
	add("--client-id", e.ClientID)
	add("--ip", e.IP)
	return args
}

// CompareACLs returns the ACLs of the source that let a principal read or write some resources, and that this cluster
// lacks, and the denials here that take such a right away. It returns none if one of the clusters has no authorizer.
func (p *Pair) CompareACLs(ctx context.Context, resources []acl.Resource) (missing, denials []acl.Entry, err error) {
	all, err := access.ReadACLs(ctx, p.Source)
	theirs := slices.DeleteFunc(slices.Clone(all), func(e acl.Entry) bool {
		forClients := e.Operation == acl.Read || e.Operation == acl.Write || e.Operation == acl.All
		return e.Permission != acl.Allow || !forClients || !slices.ContainsFunc(resources, e.Covers)
	})
	var ours []acl.Entry
	if len(theirs) > 0 {
		ours, err = access.ReadACLs(ctx, p.Here)
	}
	if errors.Is(err, kerr.SecurityDisabled) {
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, err
	}
	return access.Without(theirs, ours), access.Obstacles(all, ours, resources), nil
}

// refusals are the ways in which a hosted service says that it does not serve a request to its customers.
var refusals = []string{
	kerr.UnsupportedVersion.Message, kerr.InvalidRequest.Message, kerr.PolicyViolation.Message,
	kerr.ClusterAuthorizationFailed.Message, "broker is too old",
}

// WithoutRefusals removes the gaps of requests that the cluster will not serve however often it is asked, and reports
// whether there were any.
func WithoutRefusals(gaps cover.Gaps) (rest cover.Gaps, refused bool) {
	rest = slices.DeleteFunc(slices.Clone(gaps), func(g cover.Gap) bool {
		return slices.ContainsFunc(refusals, func(text string) bool { return strings.Contains(g.Why, text) })
	})
	return rest, len(rest) < len(gaps)
}
