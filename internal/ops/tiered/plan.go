package tiered

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/tidemark-io/tidemark/internal/bucket/restorepoint"
	"github.com/tidemark-io/tidemark/internal/bucket/tier"
	"github.com/tidemark-io/tidemark/internal/extension/lineage"
	"github.com/tidemark-io/tidemark/internal/extension/tiering"
	"github.com/tidemark-io/tidemark/internal/ops/admin"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cluster/coverage"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// RestoreOptions say how the new topic differs from the old one.
type RestoreOptions struct {
	// Name is "" for the old name, and Replicas 0 for as many as before.
	Name     string
	Replicas int16
	Settings cluster.Change
	// StartAt has the offsets below which partitions leave their records out.
	StartAt map[int32]int64
	// Expired also takes the records that retention has dropped, as far as the bucket still has them.
	Expired bool
	// WithCommits also restores the committed offsets that a point has.
	WithCommits bool
	// Timeout bounds one step at the cluster.
	Timeout time.Duration
}

// Restore is the plan of a restore. Making it changes nothing, but pins its restore point until Close.
type Restore struct {
	// Source describes the old topic. If Point is set, it has an ID only if that was tiered.
	Source *Prefix      `json:"source"`
	Point  *SourcePoint `json:"point,omitempty"`
	Topic  string       `json:"topic"`
	// Ordinary is set if the records go to the brokers' disks. Otherwise the topic is tiered.
	Ordinary bool `json:"ordinary,omitempty"`
	// Replaces is the id of the empty topic that has the name now, and is deleted.
	Replaces string `json:"replaces_topic_id,omitempty"`
	// Resumes is set if an earlier restore has copied a part.
	Resumes  bool              `json:"resumes"`
	Replicas int16             `json:"replication_factor"`
	Settings map[string]string `json:"settings"`
	Ranges   []Range           `json:"ranges"`
	// Expired has the records among them that retention had dropped.
	Expired []Expired `json:"expired,omitempty"`
	// Damage has the gaps: those that the listings show, and after Copy all.
	Damage []Damage `json:"damage,omitempty"`
	// Commits are those of the point. They are restored if WithCommits is set, but for the groups in Uncommitted.
	Commits     []Commit `json:"commits,omitempty"`
	WithCommits bool     `json:"with_commits,omitempty"`
	Uncommitted []string `json:"uncommitted_groups,omitempty"`
	// Notes and Warnings are sentences. A warning tells of harm.
	Notes    []string `json:"notes"`
	Warnings []string `json:"warnings"`

	b           *Bucket
	here        *cluster.Reader
	timeout     time.Duration
	partitions  []*partition
	target      *Prefix    // of a tiered topic
	topicID     types.UUID // of an ordinary topic, once it exists
	epoch       int32      // the highest that the source has
	withExpired bool
	pin         *restorepoint.Pin
	// isUnfinished is set while another run would find work to go on with.
	isUnfinished bool
}

// DamageError means that a restore would drop what an earlier one has saved of a source that has lost it since.
type DamageError struct{ Damage []Damage }

// Error implements error.
func (e *DamageError) Error() string {
	text := "the bucket is damaged: " + e.Damage[0].String()
	if more := len(e.Damage) - 1; more > 0 {
		text += fmt.Sprintf("; and %d more", more)
	}
	return text
}

// PlanRestore reads the newest manifests of a prefix, and asks the cluster whether it would create the topic.
func (b *Bucket) PlanRestore(ctx context.Context, here *cluster.Reader, source *Prefix, o RestoreOptions) (*Restore, error) {
	return b.newRestore(here, source.Topic, o).planFromPrefix(ctx, source, o)
}

func (r *Restore) planFromPrefix(ctx context.Context, source *Prefix, o RestoreOptions) (*Restore, error) {
	r.Source = source
	switch {
	case source.isPartCopy():
		return nil, &RefusedError{Why: source.String() + " is an unfinished copy", Fix: "restore its source, " + source.CopyOf}
	case source.Partitions == 0:
		return nil, fmt.Errorf("%s has no partitions", source)
	case r.Topic == "":
		return nil, &RefusedError{Why: source.String() + " does not tell the name of its topic", Fix: "give one with --as"}
	}
	if err := r.readSource(ctx, o); err != nil {
		return nil, err
	}
	clusterID, brokers, err := r.askCluster(ctx)
	if err != nil {
		return nil, err
	}
	if err := r.chooseTarget(ctx, clusterID, o.StartAt); err != nil {
		return nil, err
	}
	inForce, err := r.fit(ctx, o, brokers)
	if err != nil {
		return nil, err
	}
	r.warnOfRetention(inForce, time.Now().UnixMilli())
	r.Notes = append(r.Notes,
		"Records that had not been uploaded are not restored, and new ones get their offsets.",
		"A transaction at the end or at a gap may be cut: some of its records are there and others are not.",
		"The prefix has no commits, ACLs or schemas. \"tidemark group restore\" brings back commits that were saved.")
	if has, _ := r.b.hasPoints(ctx, source.Cluster); has { // only for a hint
		r.tell("Its cluster has restore points, which may have later records, and whole transactions. To use them, add --at latest --cluster=%s.",
			words.Shell(source.Cluster))
	}
	return r, nil
}

func (b *Bucket) newRestore(here *cluster.Reader, oldName string, o RestoreOptions) *Restore {
	return &Restore{Topic: cmp.Or(o.Name, oldName), Warnings: []string{}, b: b, here: here, timeout: o.Timeout}
}

// askCluster returns the id of the cluster that gets the topic, and the number of its brokers.
func (r *Restore) askCluster(ctx context.Context) (id string, brokers int, err error) {
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	nodes, err := r.here.Nodes(ctx)
	if err != nil {
		return "", 0, cluster.Failed(err, "list the brokers")
	}
	if !isFolderName(nodes.ID) {
		return "", 0, fmt.Errorf("the id of the cluster, %q, cannot name a folder", nodes.ID)
	}
	fenced, _ := coverage.Seen(r.here.Fenced(ctx)) // without them the plan shows fewer replicas
	return nodes.ID, len(nodes.Brokers) + len(fenced), nil
}

// From returns the arguments of "tidemark remote restore" that choose the same source again.
func (r *Restore) From() string {
	if r.Point == nil {
		return r.Source.String()
	}
	from := fmt.Sprintf("%s --cluster=%s --at %s", words.Shell(r.Source.Topic), words.Shell(r.Source.Cluster), restorepoint.FormatTime(r.Point.At.UnixMilli()))
	if r.Point.Partial {
		from += " --allow-partial"
	}
	return from
}

// chooseTarget does not let a partition begin empty of which an earlier restore has saved something. The new leader
// would delete what may be the last copy.
func (r *Restore) chooseTarget(ctx context.Context, clusterID string, startAt map[int32]int64) (err error) {
	if r.target, err = r.b.target(ctx, clusterID, r.note()); err != nil {
		return err
	}
	r.Resumes = r.target.exists
	var damage []Damage
	for _, p := range r.partitions {
		if _, chosen := startAt[p.number]; chosen || p.outlastsItsCopy(r.Source) || !r.target.folders[p.number] {
			continue
		}
		twin := &partition{folder: tier.PartitionFolder(r.target.folder(), p.number), manifest: &tier.Manifest{}}
		if err := r.b.readNewest(ctx, twin); err != nil && !isDamage(err) {
			return err
		}
		saved, err := r.b.hasSlices(ctx, twin.folder)
		if err != nil {
			return err
		}
		if saved || twin.manifest.Next() > 0 {
			damage = append(damage, p.lost("the source has lost it, and an earlier restore has copied some of it to "+r.Target()))
		}
	}
	if len(damage) > 0 {
		return &DamageError{damage}
	}
	return nil
}

// outlastsItsCopy reports whether a partition of the source still has what an earlier restore may have copied. The
// removal of a marked prefix takes the manifests first, and then the slices.
func (p *partition) outlastsItsCopy(source *Prefix) bool {
	return p.found || len(p.manifest.Slices) > 0 && !source.marked
}

// lost is damage to a partition at offsets that are not known.
func (p *partition) lost(why string) Damage {
	return Damage{Partition: p.number, Start: -1, End: -1, Why: why}
}

func (r *Restore) note() restoreNote {
	note := restoreNote{From: r.From(), Name: r.Topic}
	if r.Point != nil {
		note.Point = r.Point.Name
	}
	return note
}

func (r *Restore) tell(format string, args ...any) {
	r.Notes = append(r.Notes, fmt.Sprintf(format, args...))
}

func (r *Restore) warn(format string, args ...any) {
	r.Warnings = append(r.Warnings, fmt.Sprintf(format, args...))
}

const minISR = "min.insync.replicas"

// isOwn reports whether a restore sets or withholds a setting, whatever the user says.
func isOwn(name string) bool {
	return name == tiering.EnableSetting || name == tiering.IDSetting || name == tiering.RestoreSetting ||
		strings.HasPrefix(name, "mirror.")
}

// settingsFor returns the settings of the new topic. Throttles name brokers of the old cluster, and the consent to
// delete the tiered records was given for the old topic.
func settingsFor(old map[string]string, change cluster.Change) (map[string]string, error) {
	settings := map[string]string{}
	for name, value := range old {
		if !isOwn(name) && !strings.HasSuffix(name, ".throttled.replicas") && name != "remote.log.delete.on.disable" {
			settings[name] = value
		}
	}
	for _, name := range slices.Concat(slices.Sorted(maps.Keys(change.Set)), change.Unset) {
		if isOwn(name) {
			return nil, fmt.Errorf("%s cannot be chosen for a restored topic", name)
		}
		delete(settings, name)
	}
	maps.Copy(settings, change.Set)
	settings[tiering.EnableSetting] = "true"
	return settings, nil
}

// replicasFor returns -1 for the cluster's default.
func (r *Restore) replicasFor(o RestoreOptions, brokers int) int16 {
	had := max(r.Source.described.ReplicationFactor, 0)
	return cmp.Or(o.Replicas, int16(min(int(had), brokers)), -1)
}

// fit chooses the replicas and settings for a cluster with some number of brokers. It returns all settings that would be in
// force.
func (r *Restore) fit(ctx context.Context, o RestoreOptions, brokers int) (inForce map[string]string, err error) {
	if r.Settings, err = settingsFor(r.Source.described.Settings, o.Settings); err != nil {
		return nil, err
	}
	if r.Ordinary {
		delete(r.Settings, tiering.EnableSetting)
	}
	had := r.Source.described.ReplicationFactor
	r.Replicas = r.replicasFor(o, brokers)
	got, err := r.create(ctx, true)
	if err != nil {
		return nil, err
	}
	if got.Replicas > 0 { // the cluster tells only those who may describe settings
		r.Replicas = got.Replicas
	}
	switch {
	case o.Replicas == 0 && r.Replicas < had:
		r.warn("The topic had %d replicas and gets %d, because this cluster has %s.", had, r.Replicas, words.Of(brokers, "broker"))
	case r.Replicas == 1 && brokers > 1:
		r.warn("With one replica, the loss of one disk loses the records that the bucket does not have.")
	}
	needed, _ := strconv.Atoi(strings.TrimSpace(cmp.Or(got.Settings[minISR], r.Settings[minISR])))
	if _, chosen := o.Settings.Set[minISR]; !chosen && r.Replicas > 0 && needed > int(r.Replicas) {
		r.Settings[minISR] = strconv.Itoa(int(r.Replicas))
		r.warn("%s is %d in place of %d, because the topic has no more replicas.", minISR, r.Replicas, needed)
	}
	inForce = r.withBrokersRetention(ctx, got.Settings)
	if r.Point != nil {
		r.keepInherited(inForce, o.Settings)
	}
	return inForce, nil
}

// withBrokersRetention corrects the answer of CreateTopics, which has the defaults of the controller's file. The answer
// stands if the brokers do not tell theirs. Only the value of their majority deletes records, and it sorts to the middle.
func (r *Restore) withBrokersRetention(ctx context.Context, created map[string]string) map[string]string {
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	names := []string{"log.cleanup.policy", "log.retention.bytes", "log.retention.ms"}
	brokers, err := admin.BrokerValues(ctx, r.here, names)
	if err != nil || len(brokers) == 0 || len(created) == 0 {
		return created
	}
	inForce := maps.Clone(created)
	for _, name := range names {
		ofTopic := strings.TrimPrefix(name, "log.")
		if _, overridden := r.Settings[ofTopic]; !overridden {
			slices.SortFunc(brokers, func(a, b map[string]string) int { return cmp.Compare(a[name], b[name]) })
			inForce[ofTopic] = brokers[len(brokers)/2][name]
		}
	}
	return inForce
}

// warnOfRetention takes the settings that would be in force.
func (r *Restore) warnOfRetention(settings map[string]string, nowMs int64) {
	ms, badMs := strconv.ParseInt(strings.TrimSpace(settings["retention.ms"]), 10, 64)
	limitBytes, badBytes := strconv.ParseInt(strings.TrimSpace(settings["retention.bytes"]), 10, 64)
	if badMs != nil || badBytes != nil {
		r.warn("The cluster does not tell the retention of the new topic, which may delete its records at once.")
		return
	}
	if !strings.Contains(settings["cleanup.policy"], "delete") {
		return
	}
	var lost, all int64
	for _, p := range r.partitions {
		m := p.manifest
		lost += m.RetainedStart(tier.Retention{Bytes: limitBytes, Ms: ms}, 0, nowMs) - m.LogStart
		all += m.Next() - m.LogStart
	}
	if lost > 0 {
		r.warn("Retention deletes %s of the %s at once, with retention.ms=%d and retention.bytes=%d. "+
			"To keep them, add --config retention.ms=-1 --config retention.bytes=-1.",
			words.Count(lost), words.Of(all, "offset"), ms, limitBytes)
	}
}

// create creates the topic, or only asks whether it could if dry is true.
func (r *Restore) create(ctx context.Context, dry bool) (admin.NewTopic, error) {
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	t := admin.NewTopic{Name: r.Topic, Partitions: r.Source.Partitions, Replicas: r.Replicas, Settings: maps.Clone(r.Settings)}
	needs := "tiered storage (docs/operations/tiered.md)"
	if r.Ordinary {
		needs = "to allow mirrors, because the topic is one until it has all records"
		maps.Copy(t.Settings, r.Point.asMirror().Values())
	} else {
		t.Settings[tiering.RestoreSetting] = tiering.Restore{ID: r.target.ID, Epoch: r.epoch}.String()
	}
	if predecessors := r.lineage().String(); predecessors != "" {
		t.Settings[lineage.Setting] = predecessors
	}
	got, id, err := r.createTopic(ctx, t, dry)
	if !dry {
		r.topicID = id
	}
	if errors.Is(err, kerr.TopicAlreadyExists) {
		return got, &RefusedError{Why: "topic " + r.Topic + " exists in this cluster", Fix: "restore under another name with --as"}
	}
	if refused, ok := errors.AsType[*cluster.Error](err); ok && errors.Is(err, kerr.InvalidConfig) {
		refused.Fix = "--config and --unset change the settings that the topic had; the cluster needs " + needs
	}
	return got, err
}

func (r *Restore) createTopic(ctx context.Context, t admin.NewTopic, dry bool) (admin.NewTopic, types.UUID, error) {
	if r.Replaces != "" {
		return r.createInPlace(ctx, t, dry)
	}
	return admin.Create(ctx, r.here, t, dry)
}
