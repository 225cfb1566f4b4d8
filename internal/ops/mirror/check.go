package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/client/logbounds"
	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/extension/tiering"
	"github.com/tidemark-io/tidemark/internal/ops/access"
	"github.com/tidemark-io/tidemark/internal/ops/admin"
	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/ops/mirror/needs"
	"github.com/tidemark-io/tidemark/internal/security/acl"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// Readiness tells whether some topics can be mirrored, and what else a move takes.
type Readiness struct {
	Topics []CheckedTopic `json:"topics"`
	Units  []Unit         `json:"units"`
	// Obstacles keep a topic from being mirrored. Remarks do not, but matter before clients move.
	Obstacles []Advice `json:"obstacles"`
	Remarks   []Advice `json:"remarks"`
	// ACLs and Users are those of the source that this cluster lacks.
	ACLs  []string `json:"missing_acls"`
	Users []string `json:"missing_users"`
}

// CheckedTopic is a chosen topic of the source.
type CheckedTopic struct {
	Name       string `json:"topic"`
	Partitions int    `json:"partitions"`
	// SizeBytes is that of one replica at the source, with what only its bucket has. It is absent if the source does not tell.
	SizeBytes boundary.Offset `json:"size_bytes"`
	// Here is "new", "moved" (and deleted since), "ordinary", "other mirror", or the state of its mirror.
	Here string `json:"here"`
}

// Advice is a sentence on what was found, and one on what to do, which may be empty.
type Advice struct {
	Text string `json:"text"`
	Fix  string `json:"fix,omitempty"`
}

// String returns both parts as one sentence.
func (a Advice) String() string { return strings.TrimSuffix(a.Text+"; "+a.Fix, "; ") }

// JudgeReadiness fails if there is an obstacle.
func JudgeReadiness(r cover.Reading[Readiness]) cover.Verdict {
	return cover.Judge(r, func(found Readiness) bool { return len(found.Obstacles) > 0 })
}

// checker is a call of Check.
type checker struct {
	*Pair
	Readiness
	source cluster.Layout
	gaps   cover.Gaps
	// usualReplicas has what the defaults of this cluster would give each new mirror.
	usualReplicas map[string]needs.Replicas
	// overrides has those that each mirror has, or would get.
	overrides map[string]values
}

// Check finds out whether the chosen topics can be mirrored. It changes nothing. The error means that a cluster has
// not answered.
func (p *Pair) Check(ctx context.Context, chosen Selection) (cover.Reading[Readiness], error) {
	reading, err := p.Source.Layout(ctx, nil)
	if err != nil {
		return cover.Reading[Readiness]{}, cluster.Failed(err, "list the topics of %s", p.Name)
	}
	here, unread, err := readSettings(ctx, p.Here, nil)
	if err != nil {
		return cover.Reading[Readiness]{}, err
	}
	c := checker{Pair: p, usualReplicas: map[string]needs.Replicas{}, overrides: map[string]values{}, Readiness: Readiness{
		Topics: []CheckedTopic{}, Obstacles: []Advice{}, Remarks: []Advice{}, ACLs: []string{}, Users: []string{},
	}}
	layout, gaps := cover.Seen(reading)
	c.source = layout
	c.gaps = append(unread, AtSource(gaps)...).Failures()
	if len(gaps.Forbidden()) > 0 {
		c.remark("", "the source may have topics that your user there may not describe, and those are not mirrored")
	}
	var names []string
	for i := range layout.Topics {
		if t := &layout.Topics[i]; chosen.Has(t) {
			names = append(names, t.Name)
		} else if t.Err == nil && !t.Internal && chosen.matches(t.Name) {
			c.remark("", "%s stays behind, because it has the state of the source's brokers", t.Name)
		}
	}
	if len(names)+len(c.gaps) == 0 {
		c.obstacle("see \"tidemark topic list --context "+p.Name+"\"", "no topic of %s matches", p.Name)
	}
	c.checkTopics(ctx, names, here, c.checkRights(ctx, names))
	c.checkFormats(ctx, names)
	c.checkClientFile(ctx, here)
	units, err := p.Units(ctx, names)
	if err != nil {
		return cover.Reading[Readiness]{}, err
	}
	c.checkUnits(units, names)
	c.checkAccess(ctx, here)
	c.checkQuotas(ctx)
	c.checkLimits(ctx)
	c.checkGroupSettings(ctx, names)
	return cover.Of(c.Readiness, distinct(c.gaps)...), nil
}

func (c *checker) obstacle(fix, format string, args ...any) {
	c.Obstacles = append(c.Obstacles, Advice{Text: fmt.Sprintf(format, args...), Fix: fix})
}

func (c *checker) remark(fix, format string, args ...any) {
	c.Remarks = append(c.Remarks, Advice{Text: fmt.Sprintf(format, args...), Fix: fix})
}

// checkRights checks the rights of the user in both clusters, and reports whether the user may create mirrors.
func (c *checker) checkRights(ctx context.Context, topics []string) bool {
	if len(topics) == 0 {
		return false
	}
	rights, err := c.Source.RightsOn(ctx, topics...)
	if err != nil {
		c.gaps = append(c.gaps, cluster.GapOf("the rights at the source", err))
	}
	c.gaps = append(c.gaps, AtSource(cluster.UntoldRights(rights))...)
	for _, right := range []kmsg.ACLOperation{kmsg.ACLOperationRead, kmsg.ACLOperationDescribeConfigs} {
		var lacking []string
		for _, t := range rights {
			if t.Lacks(right) {
				lacking = append(lacking, t.Topic)
			}
		}
		if len(lacking) > 0 {
			slices.Sort(lacking)
			c.obstacle("allow it there with \"tidemark acl allow --context "+c.Name+"\"",
				"your user at the source lacks %s on topic %s", acl.Operation(right), firstAndMore(lacking))
		}
	}
	allowed, told, err := c.Here.Allows(ctx, kmsg.ACLOperationAlter)
	if err != nil {
		c.gaps = append(c.gaps, cluster.GapOf("the rights here", err))
	}
	if told && !allowed {
		c.obstacle("brokers read the source with their own login, so a mirror takes this right", "your user here lacks Alter on the cluster")
	}
	return allowed || !told
}

func (c *checker) checkTopics(ctx context.Context, names []string, here []Topic, mayCreate bool) {
	theirs, gaps := cover.Seen(c.Source.TopicSettings(ctx, names, comparedSettings...))
	c.gaps = append(c.gaps, AtSource(gaps)...)
	dirs, _ := cover.Seen(c.Source.LogDirs(ctx, c.source.IDs())) // a size that is not told is absent
	tiered := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !cluster.IsTiered(theirs[name]) })
	logs, _ := cover.Seen(c.Source.Bounds(ctx, tiered...))
	brokers := c.brokerDefaultsOnce(ctx)
	for _, name := range names {
		t := c.source.Topic(name)
		row := CheckedTopic{Name: name, Partitions: len(t.Partitions), SizeBytes: sizeOf(t, dirs), Here: "new"}
		if cluster.IsTiered(theirs[name]) {
			row.SizeBytes = tieredSizeOf(t, logs)
		}
		if i := slices.IndexFunc(here, func(ours Topic) bool { return ours.Name == name }); i >= 0 {
			row.Here = c.checkExisting(ctx, here[i], valuesOf(theirs[name]))
		} else if c.checkMoved(ctx, t) {
			row.Here = "moved"
		} else if mayCreate && theirs[name] != nil {
			c.checkNew(ctx, t, theirs[name], brokers())
		}
		c.Topics = append(c.Topics, row)
	}
	c.checkReplicas(ctx, theirs)
	defaults, err := c.compareDefaults(ctx, theirs, c.overrides, "")
	if c.compared("defaults", err) {
		c.Remarks = slices.Concat(c.Remarks, defaults.Risks, defaults.Others)
	}
	if mayCreate {
		c.checkBrokers(ctx)
	}
}

// sizeOf returns the size of the leaders' logs.
func sizeOf(t *cluster.Topic, dirs []cluster.Dir) boundary.Offset {
	size := figure{join: sum}
	for _, p := range t.Partitions {
		at := cluster.TopicPartition{Topic: t.Name, Partition: p.ID}
		i := slices.IndexFunc(dirs, func(d cluster.Dir) bool {
			_, has := d.Sizes[at]
			return has && d.Broker == p.Leader
		})
		if i < 0 {
			return boundary.Offset{}
		}
		size.add(dirs[i].Sizes[at], true)
	}
	return size.total()
}

// tieredSizeOf returns the size of a tiered topic, of which the disks have only a part.
func tieredSizeOf(t *cluster.Topic, logs *logbounds.Bounds) boundary.Offset {
	var total int64
	for _, p := range t.Partitions {
		size, known := logbounds.TieredSize(logs.Tier(t.Name, p.ID))
		if !known {
			return boundary.Offset{}
		}
		total += size
	}
	return boundary.At(total)
}

func (c *checker) checkNew(ctx context.Context, t *cluster.Topic, source []cluster.Setting, brokers []values) {
	if valuesOf(source).tiered() {
		c.remark("make room for them, or set "+tiering.EnableSetting+"=true on the mirror", "%s: %s", t.Name, untiered)
	}
	planned, refused, err := c.planTopic(ctx, &c.source, t, source, brokers)
	if err == nil {
		c.overrides[t.Name] = planned.Settings
		var usual admin.NewTopic
		usual, _, err = admin.Create(ctx, c.Here, planned, true)
		c.usualReplicas[t.Name] = needs.Replicas{Factor: int(usual.Replicas), MinISR: values(usual.Settings).minISR()}
	}
	for _, text := range refused {
		c.remark("", "%s: %s", t.Name, text)
	}
	_, answered := errors.AsType[*kerr.Error](err)
	switch {
	case errors.Is(err, kerr.TopicAlreadyExists): // its settings were not read
		c.gaps = append(c.gaps, cluster.GapOf("what "+t.Name+" is here", err))
	case answered, errors.Is(err, errNoTopicID):
		c.obstacle("", "%v", err)
	case err != nil:
		c.gaps = append(c.gaps, cluster.GapOf("whether "+t.Name+" can be created", err))
	}
}

// checkExisting checks a topic that both clusters have, and returns what it is here.
func (c *checker) checkExisting(ctx context.Context, t Topic, source values) string {
	if here, checked := c.checkRegistry(ctx, t); checked {
		return here
	}
	const fix = "leave it out of --topics, or delete it here if nobody needs its records"
	switch {
	case !t.Mirror.IsMirror():
		c.obstacle(fix, "%s: %s, and is never overwritten", t.Name, notOurs(t))
		return "ordinary"
	case t.Mirror.Source != c.Name:
		c.obstacle(fix, "%s: %s", t.Name, notOurs(t))
		return "other mirror"
	case original(&c.source, t) == nil:
		c.obstacle(fix, "%s: it is the mirror of another topic or cluster than %s has now", t.Name, c.Name)
		return "other mirror"
	}
	ours, gaps := cover.Seen(c.Here.TopicSettings(ctx, []string{t.Name}, comparedSettings...))
	c.gaps = append(c.gaps, gaps...)
	if len(gaps) == 0 {
		c.overrides[t.Name] = overridesOf(ours[t.Name])
		_, notFollowed := follow(source, valuesOf(ours[t.Name]))
		for _, text := range notFollowed {
			c.remark("", "%s: %s", t.Name, text)
		}
	}
	return string(t.Mirror.State)
}

// checkBrokers looks whether each broker has a directory for client files.
func (c *checker) checkBrokers(ctx context.Context) {
	nodes, err := c.Here.Nodes(ctx)
	if err != nil {
		c.gaps = append(c.gaps, cluster.GapOf("the brokers", err))
	}
	for _, id := range nodes.IDs() {
		broker := cluster.Resource{Type: kmsg.ConfigResourceTypeBroker, Name: fmt.Sprint(id)}
		found, err := c.Here.Settings(ctx, broker, mirroring.SourcesDirSetting)
		if err != nil {
			c.gaps = append(c.gaps, cluster.GapOf("the settings of "+broker.String(), err))
		} else if valuesOf(found)[mirroring.SourcesDirSetting] == "" {
			c.obstacle("name a directory that has "+mirroring.ClientFile(c.Name)+", and restart the broker",
				"%s has no %s", broker, mirroring.SourcesDirSetting)
		}
	}
}

// checkClientFile asks the leaders of the source's mirrors whether their client file works. A broker reads that file
// only when it leads a mirror, so before the first one nothing can be known.
func (c *checker) checkClientFile(ctx context.Context, here []Topic) {
	mirrors := slices.DeleteFunc(slices.Clone(here), func(t Topic) bool { return t.Mirror.Source != c.Name })
	places := Places(mirrors)
	reports, _ := cover.Seen(c.Here.MirrorReports(ctx, places)) // "mirror status" names the leaders that do not answer
	if len(reports) == 0 && len(c.Obstacles) == 0 {
		fix := fmt.Sprintf("each broker needs it in its %s; after \"mirror run\", \"tidemark mirror status %s\" shows whether it works",
			mirroring.SourcesDirSetting, c.Name)
		c.remark(fix, "not checked: whether the brokers have %s, which they read only for a mirror that exists", mirroring.ClientFile(c.Name))
	}
	for _, at := range places {
		if why, fix := explainLink(reports[at]); why != "" {
			c.remark(fix, "%v: %s: %s", at, strings.ToUpper(string(reports[at].Link)), why)
			return
		}
	}
}

func (c *checker) checkUnits(reading cover.Reading[Units], chosen []string) {
	units, gaps := cover.Seen(reading)
	c.Readiness.Units = units.List
	if units.ProducersRefused {
		c.remark("name all topics of a producer together in the plan of a cut-over",
			"the source refuses DescribeProducers, so the units do not show which topics one producer writes")
	}
	c.gaps = append(c.gaps, gaps...)
	for _, u := range units.List {
		outside := slices.DeleteFunc(slices.Clone(u.Topics), func(name string) bool { return slices.Contains(chosen, name) })
		if len(outside) > 0 {
			inside := slices.DeleteFunc(slices.Clone(u.Topics), func(name string) bool { return slices.Contains(outside, name) })
			c.remark("add them to --topics before you move clients",
				"clients of %s also use topics that are not chosen: %s", firstAndMore(inside), strings.Join(outside, ", "))
		}
	}
	if c.source.Topic(SchemasTopic) != nil && !slices.Contains(chosen, SchemasTopic) {
		c.remark("add it to --topics if the records name schemas", "%s is not chosen", SchemasTopic)
	}
}

// checkAccess lists the ACLs and users that this cluster lacks. The copy does not need them, so what cannot be read
// is only a remark.
func (c *checker) checkAccess(ctx context.Context, here []Topic) {
	theirACLs, err := access.ReadACLs(ctx, c.Source)
	if c.compared("ACLs", err) && len(theirACLs) > 0 {
		ours, err := access.ReadACLs(ctx, c.Here)
		if c.compared("ACLs", err) {
			for _, e := range access.Without(theirACLs, ours) {
				if isFence(e, here) {
					c.remark("leave it out when you copy the ACLs, or it stops the producers that have moved",
						"this looks like the fence of a cut-over: %s", access.Sentence(e))
				} else {
					c.ACLs = append(c.ACLs, access.Sentence(e))
				}
			}
		}
	}
	theirUsers, err := access.Users(ctx, c.Source)
	if !c.compared("users", err) || len(theirUsers) == 0 {
		return
	}
	ours, err := access.Users(ctx, c.Here)
	if !c.compared("users", err) {
		return
	}
	for _, u := range theirUsers {
		if !slices.ContainsFunc(ours, func(own access.User) bool { return own.Name == u.Name }) {
			c.Users = append(c.Users, u.Name)
		}
	}
}

// compared reports whether something that the copy does not need could be read, and otherwise adds a remark.
func (c *checker) compared(what string, err error) bool {
	if err != nil && !errors.Is(err, kerr.SecurityDisabled) && !cluster.Unsupported(err) {
		c.remark("", "the %s were not compared: %v", what, err)
		return false
	}
	return true
}

// isFence reports whether an ACL has the form that a cut-over gives its fence, on a topic that has moved or is moving.
func isFence(e acl.Entry, here []Topic) bool {
	moves := func(t Topic) bool {
		return t.Name == e.Name && t.Mirror.State != mirroring.Starting && t.Mirror.State != mirroring.Following
	}
	return needs.IsLikeFence(e) && slices.ContainsFunc(here, moves)
}

// checkQuotas adds a remark for each quota of the source that this cluster lacks, or has with other values.
func (c *checker) checkQuotas(ctx context.Context) {
	theirs, err := admin.Quotas(ctx, c.Source)
	if !c.compared("quotas", err) || len(theirs) == 0 {
		return
	}
	ours, err := admin.Quotas(ctx, c.Here)
	if !c.compared("quotas", err) {
		return
	}
	for _, q := range needs.QuotasWithout(theirs, ours) {
		c.remark("copy it with \"tidemark quota set "+needs.QuotaArguments(q)+"\"", "this cluster lacks a quota of the source, or has other limits")
	}
}

// checkReplicas adds a remark if some topics have fewer replicas here than at the source, or would get fewer.
func (c *checker) checkReplicas(ctx context.Context, theirs map[string][]cluster.Setting) {
	var mirrors []string
	for _, t := range c.Topics {
		if slices.Contains(mirroring.States(), mirroring.State(t.Here)) {
			mirrors = append(mirrors, t.Name)
		}
	}
	ours := map[string]needs.Replicas{}
	if len(mirrors) > 0 {
		found, _ := readReplicas(ctx, c.Here, mirrors) // the copy does not need them, and a cut-over reads them again
		maps.Copy(ours, found)
	}
	maps.Copy(ours, c.usualReplicas)
	var weaker []string
	for _, name := range slices.Sorted(maps.Keys(ours)) {
		if ours[name].Factor > 0 && ours[name].Weaker(replicasOf(c.source.Topic(name), valuesOf(theirs[name]))) {
			weaker = append(weaker, name)
		}
	}
	if len(weaker) > 0 {
		c.remark("a cut-over stops at that; \"tidemark mirror run --clients\" creates mirrors with as many as the source has",
			"%s: fewer replicas here than at the source, or a lower %s", firstAndMore(weaker), minInSyncReplicas)
	}
}

// checkGroupSettings adds a remark for each setting that a group of some topics has at the source, and not here.
func (c *checker) checkGroupSettings(ctx context.Context, topics []string) {
	groups, _ := cover.Seen(c.Groups(ctx, topics)) // the units have named what is missing
	for _, g := range groups {
		mismatches, err := c.GroupMismatches(ctx, g.Name, g.Source.Type)
		if !c.compared("settings of group "+g.Name, err) {
			continue
		}
		for _, m := range mismatches {
			c.remark(fmt.Sprintf("copy it with \"tidemark config set --group %s %s=%s\"", words.Shell(g.Name), m.Name, words.Shell(m.Left)),
				"group %s has %s=%q at the source, and %q here", g.Name, m.Name, m.Left, m.Target)
		}
	}
}
