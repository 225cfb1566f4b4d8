package tiered

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/internal/bucket/objstore"
	"github.com/tidemark-io/tidemark/internal/bucket/tier"
	"github.com/tidemark-io/tidemark/internal/extension/tiering"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

const (
	// maxPrefixes bounds the topics of a bucket that are read, and the folders that are searched for them.
	maxPrefixes = 100_000
	// maxPartitions bounds the partitions of one.
	maxPartitions = 100_000
	// maxNamed bounds the prefixes or partitions that one sentence names.
	maxNamed = 8
	// liveFor is twice the time after which a leader writes the description of its topic again.
	liveFor = 2 * time.Hour
)

// Prefix is the folder of one topic.
type Prefix struct {
	Cluster string `json:"cluster_id"`
	ID      string `json:"id"`
	// Topic is the name of the topic, or "" if the prefix does not tell it.
	Topic      string `json:"topic"`
	Partitions int32  `json:"partitions"`
	// Deleted is when a broker saw that the topic was deleted or its tiering turned off. It is zero if none has.
	Deleted time.Time `json:"deleted,omitzero"`
	// CopyOf is the source of a restore that has not finished this prefix.
	CopyOf string `json:"unfinished_copy_of,omitempty"`
	// Damage says what is wrong with the description of the topic.
	Damage string `json:"damage,omitempty"`

	described tier.Topic
	note      restoreNote    // zero unless it has a whole one
	inPoints  bool           // after NotePoints: a restore point may need its slices
	folders   map[int32]bool // the partitions that have one
	marked    bool           // it has tier.DeletedObject
	exists    bool
	written   time.Time // of tier.TopicObject, or after NoteUploads of a later manifest; zero without any
}

// String returns CLUSTER/ID.
func (p *Prefix) String() string { return p.Cluster + "/" + p.ID }

func (p *Prefix) folder() string { return tier.TopicFolder(p.Cluster, p.ID) }

// isPartCopy reports whether a restore has not copied everything. It writes the description last.
func (p *Prefix) isPartCopy() bool { return p.CopyOf != "" && p.described.Name == "" }

// seemsLive reports whether a leader may have described the topic lately, and after any mark.
func (p *Prefix) seemsLive() bool {
	return p.CopyOf == "" && time.Since(p.written) < liveFor && (!p.marked || p.written.After(p.Deleted))
}

// isFolderName reports whether text can be one part of a key.
func isFolderName(text string) bool {
	return text != "" && text != "." && text != ".." && !strings.ContainsAny(text, `/\`)
}

// beside is what a bucket has other than prefixes.
type beside struct {
	foreign int
	// backups has the clusters with a BackupFolder.
	backups []string
}

// scan reads all prefixes, in the order of their topics.
func (b *Bucket) scan(ctx context.Context) (all []*Prefix, rest beside, err error) {
	top, err := b.list(ctx, "")
	if err != nil {
		return nil, rest, err
	}
	for _, e := range top {
		name := strings.TrimSuffix(e.Name, "/")
		if !e.IsFolder() || !isFolderName(name) {
			rest.foreign++
			continue
		}
		some, others, err := b.prefixesOf(ctx, name)
		if isClosedToUs(err) && tiering.CheckID(name) != nil { // such as lost+found; a cluster's id looks like a topic's
			rest.foreign++
			continue
		}
		if err != nil {
			return nil, rest, err
		}
		all = append(all, some...)
		rest.foreign += others.foreign
		rest.backups = append(rest.backups, others.backups...)
		if len(all)+rest.foreign+len(rest.backups) > maxPrefixes {
			return nil, rest, fmt.Errorf("the bucket has more than %d entries in its first two levels; name a prefix as CLUSTER/ID", maxPrefixes)
		}
	}
	if all, err = b.describeAll(ctx, all); err != nil {
		return nil, rest, err
	}
	slices.SortStableFunc(all, func(a, b *Prefix) int { return cmp.Compare(a.Topic, b.Topic) })
	return all, rest, nil
}

func isClosedToUs(err error) bool {
	return errors.Is(err, fs.ErrPermission) || errors.Is(err, objstore.ErrRefused)
}

// prefixesOf returns the prefixes of a cluster, of which only the names are known.
func (b *Bucket) prefixesOf(ctx context.Context, clusterID string) (found []*Prefix, rest beside, err error) {
	entries, err := b.list(ctx, clusterID+"/")
	for _, e := range entries {
		switch id := strings.TrimSuffix(e.Name, "/"); {
		case e.IsFolder() && tiering.CheckID(id) == nil:
			found = append(found, &Prefix{Cluster: clusterID, ID: id})
		case e.Name == tier.BackupFolder:
			rest.backups = append(rest.backups, clusterID)
		case !tier.IsBucketObject(e.Name) && !tier.IsLeaseObject(e.Name) && e.Name != tier.TransitFolder:
			rest.foreign++
		}
	}
	return found, rest, err
}

// describeAll leaves out the prefixes that are empty.
func (b *Bucket) describeAll(ctx context.Context, all []*Prefix) ([]*Prefix, error) {
	err := each(ctx, len(all), func(ctx context.Context, i int) error { return b.describe(ctx, all[i]) })
	return slices.DeleteFunc(all, func(p *Prefix) bool { return !p.exists }), err
}

// reread returns a prefix as it is now.
func (b *Bucket) reread(ctx context.Context, p *Prefix) (*Prefix, error) {
	now := &Prefix{Cluster: p.Cluster, ID: p.ID}
	return now, b.describe(ctx, now)
}

// describe fills in a prefix from the objects right within it.
func (b *Bucket) describe(ctx context.Context, p *Prefix) error {
	entries, err := b.list(ctx, p.folder())
	if err != nil {
		return err
	}
	p.exists = len(entries) > 0
	p.folders = map[int32]bool{}
	var noted bool
	for _, e := range entries {
		number, isPartition := partitionOf(e)
		switch {
		case e.Name == tier.DeletedObject:
			p.marked = true
			p.Deleted = e.Modified.UTC()
		case e.Name == tier.TopicObject:
			p.written = e.Modified
		case e.Name == restoreObject:
			noted = true
		case isPartition && number >= maxPartitions:
			p.Damage = fmt.Sprintf("it has a folder for partition %d, and at most %d are read", number, maxPartitions)
		case isPartition:
			p.folders[number] = true
			p.Partitions = max(p.Partitions, number+1)
		}
	}
	if noted {
		if err := b.readNote(ctx, p); err != nil || p.CopyOf != "" && p.written.IsZero() {
			return err
		}
	}
	return b.readTopic(ctx, p)
}

func partitionOf(e objstore.Entry) (int32, bool) {
	n, err := strconv.ParseUint(strings.TrimSuffix(e.Name, "/"), 10, 31)
	return int32(n), err == nil && e.Name == tier.PartitionFolder("", int32(n))
}

// readTopic takes the higher number of partitions, because the description may be older than the topic's growth.
func (b *Bucket) readTopic(ctx context.Context, p *Prefix) error {
	var t tier.Topic
	data, err := b.read(ctx, p.folder()+tier.TopicObject, tier.MaxTopicBytes)
	if err == nil {
		t, err = tier.DecodeTopic(data)
	}
	switch {
	case errors.Is(err, objstore.ErrNotFound):
		if len(p.folders) > 0 {
			p.Damage = tier.TopicObject + " is missing"
		}
	case isDamage(err):
		p.Damage = tier.TopicObject + ": " + err.Error()
	case err != nil:
		return err
	case !types.ValidTopicName(t.Name) || t.Partitions > maxPartitions:
		p.Damage = tier.TopicObject + " has a name or a number of partitions that no topic can have"
	default:
		p.described = t
		p.Topic = cmp.Or(p.Topic, t.Name) // that of a restore's note counts
		p.Partitions = max(p.Partitions, t.Partitions)
	}
	return nil
}

// Find returns the one prefix that the name of a topic, an ID or CLUSTER/ID stands for.
func (b *Bucket) Find(ctx context.Context, wanted string) (*Prefix, error) {
	if clusterID, id, isPath := strings.Cut(strings.TrimSuffix(wanted, "/"), "/"); isPath {
		if !isFolderName(clusterID) || tiering.CheckID(id) != nil {
			return nil, fmt.Errorf("%q is neither the name of a topic nor CLUSTER/ID", wanted)
		}
		p := &Prefix{Cluster: clusterID, ID: id}
		if err := b.describe(ctx, p); err != nil || p.exists {
			return p, err
		}
		return nil, fmt.Errorf("%w: %s", ErrNoPrefix, wanted)
	}
	all, _, err := b.scan(ctx)
	if err != nil {
		return nil, err
	}
	return choose(all, wanted)
}

// ErrNoPrefix is the error of Find if nothing matches.
var ErrNoPrefix = errors.New("the bucket has no such topic or prefix")

// choose never guesses. A prefix that has lost its name may be the one that is meant.
func choose(all []*Prefix, wanted string) (*Prefix, error) {
	var matches, nameless []*Prefix
	for _, p := range all {
		switch {
		case p.ID == wanted, p.Topic == wanted && wanted != "" && p.CopyOf == "":
			matches = append(matches, p)
		case p.Topic == "" && p.Damage != "" && !p.marked:
			nameless = append(nameless, p)
		}
	}
	switch {
	case len(matches) == 1 && (matches[0].ID == wanted || len(nameless) == 0):
		return matches[0], nil
	case len(matches)+len(nameless) == 0:
		return nil, fmt.Errorf("%w: %s", ErrNoPrefix, wanted)
	}
	var names []string
	for _, p := range slices.Concat(matches, nameless) {
		switch {
		case p.marked:
			names = append(names, p.String()+" (deleted)")
		case p.Topic == "":
			names = append(names, p.String()+" (without a name)")
		default:
			names = append(names, p.String())
		}
	}
	return nil, &RefusedError{
		Why: wanted + " may stand for " + some(names),
		Fix: "give one of these in its place; \"tidemark tiered list\" shows what each holds",
	}
}

// some joins the first few names.
func some(names []string) string {
	if len(names) > maxNamed {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNamed], ", "), len(names)-maxNamed)
	}
	return strings.Join(names, ", ")
}
