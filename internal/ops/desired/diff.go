package desired

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/ops/access"
	"github.com/tidemark-io/tidemark/internal/ops/admin"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/security/acl"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// State is what a cluster has, without what it keeps for itself.
type State struct {
	// Topics has no number of replicas for a topic whose partitions differ in that.
	Topics map[string]Topic
	Users  map[string]access.User
	Rules  access.Rules
	Quotas []admin.Quota
	// Logins has what became of a login with the password of the file, by user.
	Logins map[string]Login
	// NodesMayBeAnybody means that the nodes may log in as a stored user, and that nothing shows as which.
	NodesMayBeAnybody bool
}

// Login is the result of trying a password. No request reads one.
type Login int

// The results.
const (
	Accepted Login = iota
	Rejected
	// NotServed means that the listener has none of the user's mechanisms.
	NotServed
)

// Options say how a file is applied.
type Options struct {
	// Prune removes what the file lacks, of those kinds that it has.
	Prune bool
	// Self is the principal that applies the file, or "" if that is not known.
	Self string
}

// Difference is what must change so that a cluster is as a file says. If it has refusals, none of it may be done.
type Difference struct {
	create       []Topic
	alter        []alteration
	setPasswords []access.User // without credentials if the user is new
	deleteUsers  []access.User
	acls         access.Change
	quotas       []quotaChange

	Lines    []Line
	Refusals []Refusal
	Notes    []string
	// Gaps are the passwords that could not be compared.
	Gaps cover.Gaps
}

type alteration struct {
	topic  Topic
	change cluster.Change
}

type quotaChange struct {
	entity admin.Entity
	set    map[string]float64
	unset  []string
}

// Action is what a line does.
type Action string

// The actions. Renew sets a password that may be in force already.
const (
	Add    Action = "add"
	Change Action = "change"
	Remove Action = "remove"
	Renew  Action = "renew"
)

// Line is one difference, for people.
type Line struct {
	Action Action `json:"action"`
	// Kind is topic, user, acl or quota.
	Kind   string `json:"kind"`
	Name   string `json:"name"`
	Detail string `json:"detail,omitempty"`
}

// Refusal is a difference that is not applied, with the way to make it.
type Refusal struct {
	Why string `json:"why"`
	Fix string `json:"fix"`
}

// Drifts reports whether the cluster is known to differ from the file.
func (d *Difference) Drifts() bool {
	return slices.ContainsFunc(d.Lines, func(l Line) bool { return l.Action != Renew })
}

// Diff compares a file with a cluster. Prepare adds the refusals of settings, which depend on the cluster's defaults.
func Diff(want File, have State, o Options) *Difference {
	d := &Difference{}
	d.diffTopics(want.Topics, have.Topics, o.Prune)
	kept := d.diffUsers(want.Users, have, o)
	d.diffACLs(want.ACLs, have.Rules, o)
	d.checkKeptUsers(kept, have.Rules, o.Self)
	d.diffQuotas(want.Quotas, have.Quotas, o.Prune)
	return d
}

func (d *Difference) line(action Action, kind, name, format string, args ...any) {
	d.Lines = append(d.Lines, Line{action, kind, name, fmt.Sprintf(format, args...)})
}

func (d *Difference) refuse(why, fix string, args ...any) {
	d.Refusals = append(d.Refusals, Refusal{why, fmt.Sprintf(fix, args...)})
}

// maxNamed bounds the names in a note.
const maxNamed = 10

// noteNames adds a note about some names, if there are any.
func (d *Difference) noteNames(text string, names []string) {
	if more := len(names) - maxNamed; more > 0 {
		names = append(names[:maxNamed:maxNamed], "and "+words.Count(more)+" more")
	}
	if len(names) > 0 {
		d.Notes = append(d.Notes, text+": "+strings.Join(names, ", "))
	}
}

func (d *Difference) diffTopics(want []Topic, have map[string]Topic, prune bool) {
	others := maps.Clone(have)
	var kept []string
	for _, t := range want {
		now, exists := have[t.Name]
		if !exists {
			d.create = append(d.create, t)
			d.line(Add, "topic", t.Name, "%s", t.summary())
			continue
		}
		delete(others, t.Name)
		d.diffSize(t, now)
		for _, name := range d.diffSettings(t, now.Settings, prune) {
			kept = append(kept, name+" of "+t.Name)
		}
	}
	d.noteNames("only --prune removes the settings that the file does not have", kept)
	if prune && len(want) > 0 {
		d.noteNames("only \"tidemark topic delete\" deletes the topics that the file does not have", slices.Sorted(maps.Keys(others)))
	}
}

func (t Topic) summary() string {
	var parts []string
	if t.Partitions > 0 {
		parts = append(parts, words.Of(t.Partitions, "partition"))
	}
	if t.Replicas > 0 {
		parts = append(parts, words.Of(int(t.Replicas), "replica"))
	}
	for _, name := range slices.Sorted(maps.Keys(t.Settings)) {
		parts = append(parts, name+"="+shown(name, t.Settings[name]))
	}
	return strings.Join(parts, ", ")
}

// shown returns the value of a setting for output.
func shown(name, value string) string {
	return readable(name, admin.WithoutSecrets(map[string]string{name: value}, nil)[name])
}

// planFlags end every "change plan" of a topic.
const planFlags = "--why 'the file says so' --loss none"

func (d *Difference) diffSize(t, now Topic) {
	if t.Partitions > 0 && t.Partitions != now.Partitions {
		d.line(Change, "topic", t.Name, "partitions %d -> %d", now.Partitions, t.Partitions)
		if t.Partitions > now.Partitions {
			d.refuse("more partitions would move the keys of "+t.Name+" to other partitions",
				"tidemark change plan partitions %s --to %d %s", t.Name, t.Partitions, planFlags)
		} else {
			d.refuse("topic "+t.Name+" cannot have fewer partitions",
				"write \"partitions: %d\", or move to a new topic with \"tidemark change plan dual-publish %s\"", now.Partitions, t.Name)
		}
	}
	if t.Replicas > 0 && t.Replicas != now.Replicas {
		before := "uneven"
		if now.Replicas > 0 {
			before = fmt.Sprint(now.Replicas)
		}
		d.line(Change, "topic", t.Name, "replicationFactor %s -> %d", before, t.Replicas)
		d.refuse("another replication factor would copy or drop replicas of "+t.Name,
			"tidemark change plan replicas %s --to %d %s", t.Name, t.Replicas, planFlags)
	}
}

// diffSettings returns the names of the settings that stay although the file lacks them.
func (d *Difference) diffSettings(t Topic, have map[string]string, prune bool) (kept []string) {
	c := cluster.Change{Set: map[string]string{}}
	for _, name := range slices.Sorted(maps.Keys(t.Settings)) {
		before, own := have[name]
		if own && sameValue(before, t.Settings[name]) {
			continue
		}
		c.Set[name] = t.Settings[name]
		if before = shown(name, before); !own {
			before = "inherited"
		}
		d.line(Change, "topic", t.Name, "%s %s -> %s", name, before, shown(name, t.Settings[name]))
	}
	for _, name := range slices.Sorted(maps.Keys(have)) {
		switch _, wanted := t.Settings[name]; {
		case wanted:
		case prune:
			c.Unset = append(c.Unset, name)
			d.line(Change, "topic", t.Name, "%s %s -> inherited", name, shown(name, have[name]))
		default:
			kept = append(kept, name)
		}
	}
	if len(c.Set)+len(c.Unset) > 0 {
		d.alter = append(d.alter, alteration{t, c})
	}
	return kept
}

// refuseLoss refuses an edit of a setting that would lose records.
func (d *Difference) refuseLoss(a alteration, e admin.LosingEdit) {
	why := fmt.Sprintf("%s of %s may lose records. %s", e.Setting, a.topic.Name, e.Why)
	_, sets := a.change.Set[e.Setting]
	pair := words.Shell(e.Setting) + "=" + words.Shell(e.After)
	switch {
	case strings.HasPrefix(e.Setting, "retention.") && numberText().MatchString(e.After):
		d.refuse(why, "tidemark change plan retention %s --set %s %s", a.topic.Name, pair, planFlags)
	case sets:
		d.refuse(why, "see what it costs with \"tidemark config set --topic %s %s --dry-run\", and then run that without --dry-run", a.topic.Name, pair)
	default:
		d.refuse(why, "see what it costs with \"tidemark config unset --topic %s %s --dry-run\", and then run that without --dry-run", a.topic.Name, e.Setting)
	}
}

func (d *Difference) diffACLs(want []acl.Entry, have access.Rules, o Options) {
	if len(want) == 0 {
		return
	}
	if d.acls = have.ChangeTo(want, o.Prune); d.acls.Empty() {
		return
	}
	for _, e := range d.acls.Add {
		d.line(Add, "acl", access.Sentence(e), "")
	}
	for _, e := range d.acls.Remove {
		d.line(Remove, "acl", access.Sentence(e), "")
	}
	const fix = "keep that right in the file, or take it away with \"tidemark acl remove\" or \"tidemark acl deny\""
	ofNodes, ofSelf := have.LockOuts(d.acls, o.Self)
	for _, e := range ofNodes {
		d.refuse(e.Sentence("would lose")+", which the nodes need", fix)
	}
	for _, e := range ofSelf {
		d.refuse(e.Sentence("would lose")+", which may lock this command out", fix)
	}
	for _, e := range have.Openings(d.acls) { // the DENY may be the fence of a cut-over, which no file knows
		d.refuse(e.Sentence("would gain")+", because --prune removes an ACL", "keep that ACL in the file, or remove it with \"tidemark acl remove\"")
	}
}

func (d *Difference) diffQuotas(want, have []admin.Quota, prune bool) {
	others := map[string]map[string]float64{}
	for _, q := range have {
		others[q.String()] = q.Limits
	}
	for _, q := range want {
		d.diffQuota(q, others[q.String()], prune)
		delete(others, q.String())
	}
	for _, q := range have {
		if limits, other := others[q.String()]; other && len(want) > 0 {
			d.diffQuota(admin.Quota{Entity: q.Entity}, limits, prune)
		}
	}
}

func (d *Difference) diffQuota(q admin.Quota, have map[string]float64, prune bool) {
	c := quotaChange{entity: q.Entity, set: map[string]float64{}}
	for _, name := range slices.Sorted(maps.Keys(q.Limits)) {
		switch before, limited := have[name]; {
		case before == q.Limits[name]:
			continue
		case limited:
			d.line(Change, "quota", q.String(), "%s %s -> %s", name, decimal(before), decimal(q.Limits[name]))
		default:
			d.line(Add, "quota", q.String(), "%s %s", name, admin.LimitText(name, q.Limits[name]))
		}
		c.set[name] = q.Limits[name]
	}
	for _, name := range slices.Sorted(maps.Keys(have)) {
		if _, wanted := q.Limits[name]; prune && !wanted {
			c.unset = append(c.unset, name)
			d.line(Remove, "quota", q.String(), "%s %s", name, admin.LimitText(name, have[name]))
		}
	}
	if len(c.set)+len(c.unset) > 0 {
		d.quotas = append(d.quotas, c)
	}
}
