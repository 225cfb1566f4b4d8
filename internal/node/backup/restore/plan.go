package restore

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/internal/extension/tiering"
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/storage/objstore"
	"github.com/tidemark-io/tidemark/internal/node/storage/points"
	"github.com/tidemark-io/tidemark/internal/node/storage/tier"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// planObject is the name of the plan within tier.RestoreFolder. It is written when the slices are copied.
const planObject = "plan"

// ErrNoPlan means that the first controller has not got as far as storing the plan.
var ErrNoPlan = errors.New("the bucket has no plan of a restore")

// Plan is a restore of one point onto some brokers.
type Plan struct {
	config.Restoration
	// Image is the metadata of the new cluster, before its epochs and producer ids jump.
	Image *image.Image

	source points.Bucket
	point  *tier.Point
	old    *image.Image
}

func refused(format string, args ...any) error {
	return fmt.Errorf("%w: %s", config.ErrRefused, fmt.Sprintf(format, args...))
}

// Make chooses the point, reads all its objects, and finds what is lost. It changes nothing.
func Make(ctx context.Context, store objstore.Store, clusterID string, args config.Restore) (*Plan, error) {
	source := points.Bucket{Store: store, ClusterID: args.Source}
	listed, err := source.List(ctx)
	if err != nil {
		return nil, err
	}
	point, passed, err := source.Choose(ctx, listed, points.Choice{At: args.At, AllowPartial: args.AllowPartial})
	if errors.Is(err, points.ErrNoPoint) {
		return nil, refused("%v%s", err, otherClusters(ctx, store, listed))
	}
	if err != nil {
		return nil, err
	}
	p, err := newPlan(source, point, config.Restoration{Source: args.Source, ClusterID: clusterID, Brokers: args.Brokers})
	if err != nil {
		return nil, err
	}
	survey, err := source.Survey(ctx, point, progressOf(args, "packs checked"))
	if err != nil {
		return nil, err
	}
	p.describe(survey, passed)
	for _, user := range args.Format.Users {
		p.NewPasswords = append(p.NewPasswords, user.User)
	}
	return p, p.compareWithNewest(ctx, listed)
}

func progressOf(args config.Restore, what string) func(done, total int64) {
	return func(done, total int64) {
		if args.Progress != nil {
			args.Progress(what, done, total)
		}
	}
}

// otherClusters helps somebody who has named the wrong cluster or the wrong bucket.
func otherClusters(ctx context.Context, store objstore.Store, listed []tier.ListedPoint) string {
	if len(listed) > 0 {
		return ""
	}
	ids, err := points.Clusters(ctx, store)
	if err != nil || len(ids) == 0 {
		return "; check " + config.BucketSetting
	}
	return "; it has those of " + strings.Join(ids[:min(len(ids), 10)], ", ")
}

func newPlan(source points.Bucket, point *tier.Point, r config.Restoration) (p *Plan, err error) {
	p = &Plan{Restoration: r, source: source, point: point}
	p.Point = point.Name.String()
	p.At = time.UnixMilli(point.Name.TimeMs).UTC()
	if p.old, err = imageOf(point); err != nil {
		return nil, fmt.Errorf("%s: %w", source.Key(point.Name), err)
	}
	if p.Brokers = slices.Compact(slices.Sorted(slices.Values(r.Brokers))); len(p.Brokers) == 0 {
		p.Brokers = brokersWithReplicas(p.old)
	}
	if len(p.Brokers) == 0 || p.Brokers[0] < 0 {
		return nil, refused("the new cluster needs brokers, with ids of 0 or more")
	}
	if p.Image, err = forBrokers(p.old, p.Brokers); err != nil {
		return nil, err
	}
	return p, p.checkRows()
}

// checkRows requires one row for each partition. It leaves out the slices of a topic whose tiering has been turned off.
func (p *Plan) checkRows() error {
	seen := make(map[types.PartitionKey]bool, len(p.point.Rows))
	for i := range p.point.Rows {
		row := &p.point.Rows[i]
		if _, exists := p.old.Topics.Partition(row.Key.TopicID, row.Key.Partition); !exists || seen[row.Key] {
			break
		}
		seen[row.Key] = true
		id, _ := p.old.Configs.Value(image.ResourceTopic, p.nameOf(row.Key).Topic, tiering.IDSetting)
		if id != row.TieredID || tiering.CheckID(id) != nil {
			row.Start = row.From()
			row.Tiered = tier.Mark{}
		}
	}
	if len(seen) != len(p.point.Rows) || len(seen) != p.old.Topics.PartitionCount() {
		return fmt.Errorf("%s: %w: its rows are not those of its partitions", p.source.Key(p.point.Name), tier.ErrDamaged)
	}
	return nil
}

func (p *Plan) nameOf(k types.PartitionKey) types.TopicPartition {
	topic, _ := p.old.Topics.ByID(k.TopicID)
	return types.TopicPartition{Topic: topic.Name, Partition: k.Partition}
}

// CheckUnused refuses the id of a cluster that has objects in the bucket. A restore that repeats may find its own, but not
// the marker, which only a running broker writes.
func CheckUnused(ctx context.Context, store objstore.Store, clusterID string, repeats bool) error {
	var names []string
	err := points.Retry(ctx, func() (err error) {
		names, err = objstore.Names(ctx, store, clusterID+"/")
		return err
	})
	if len(names) > 0 && !repeats || slices.ContainsFunc(names, tier.IsBucketObject) {
		return refused(`the bucket has objects of cluster %s already. A restore needs empty directories and an id that no cluster `+
			`has had; "tidemark cluster new-id" prints one for --cluster-id`, clusterID)
	}
	return err
}

// localKey returns the key of what the replicas of a tiered partition must know of its slices. They cannot read that from
// the manifest, because a node that has started before them changes it.
func (p *Plan) localKey(row *tier.Row) string {
	return fmt.Sprintf("%s%s-%d.tiered", tier.RestoreFolder(p.ClusterID), row.TieredID, row.Key.Partition)
}

// Store copies the slices, and then writes the plan. It first removes the remains of an earlier call, so CheckUnused
// must have passed.
func (p *Plan) Store(ctx context.Context, args config.Restore) error {
	if err := points.Retry(ctx, func() error { return objstore.RemoveFolder(ctx, p.source.Store, p.ClusterID+"/", "") }); err != nil {
		return err
	}
	if err := p.describeTopics(ctx); err != nil {
		return err
	}
	progress := progressOf(args, "partitions whose slices are copied")
	for i := range p.point.Rows {
		row := &p.point.Rows[i]
		if !row.HasSlices() {
			continue
		}
		if err := p.copySlices(ctx, row); err != nil {
			return fmt.Errorf("copy the tiered records of %s: %w", p.nameOf(row.Key), err)
		}
		progress(int64(i+1), int64(len(p.point.Rows)))
	}
	data, err := json.MarshalIndent(p.Restoration, "", "  ")
	if err != nil {
		return err
	}
	return writeSealed(ctx, p.source, tier.RestoreFolder(p.ClusterID)+planObject, append(data, '\n'))
}

// describeTopics names the folders that get slices. Otherwise the tools would take them for damaged until their leaders run.
func (p *Plan) describeTopics(ctx context.Context) error {
	isDescribed := map[string]bool{}
	for i := range p.point.Rows {
		row := &p.point.Rows[i]
		if !row.HasSlices() || isDescribed[row.TieredID] {
			continue
		}
		isDescribed[row.TieredID] = true
		t, _ := p.Image.Topics.ByID(row.Key.TopicID)
		described := tier.Topic{
			Name: t.Name, TopicID: t.ID.String(), Partitions: int32(len(t.Partitions)),
			ReplicationFactor: int16(len(t.Partitions[0].Replicas)), Settings: p.Image.Configs.Get(image.ResourceTopic, t.Name),
		}
		if err := p.source.WriteObject(ctx, tier.TopicFolder(p.ClusterID, row.TieredID)+tier.TopicObject, described.Encode()); err != nil {
			return err
		}
	}
	return nil
}

func (p *Plan) copySlices(ctx context.Context, row *tier.Row) error {
	found, err := p.source.FindSlices(ctx, row)
	if err != nil {
		return err
	}
	if err := p.requireNamed(found.Damage); err != nil {
		return err
	}
	copying := points.SliceCopy{
		From: p.source.NewSliceReader(false), To: points.Bucket{Store: p.source.Store, ClusterID: p.ClusterID},
		Copier: objstore.NewCopier(p.source.Store, nil), Copied: func(int64, bool) {},
	}
	local, err := copying.Row(ctx, row, found)
	if err != nil {
		return err
	}
	return writeSealed(ctx, p.source, p.localKey(row), local.Encode())
}

// requireNamed returns an error for a gap that the plan does not name.
func (p *Plan) requireNamed(damage points.Damage) error {
	for _, gap := range damage.Gaps {
		if lost := p.lostRange(gap); !slices.Contains(p.Gaps, lost) {
			cause := "the bucket"
			if len(damage.Objects) > 0 {
				cause = damage.Objects[len(damage.Objects)-1].Key
			}
			return fmt.Errorf("%s has lost the offsets %d to %d of %s since the plan was made. Put the object back, or begin "+
				"again with empty directories and another cluster id", cause, gap.From, gap.End-1, p.nameOf(gap.Key))
		}
	}
	return nil
}

// Load returns the plan that the first controller of a cluster has stored.
func Load(ctx context.Context, store objstore.Store, clusterID string, args config.Restore) (*Plan, error) {
	source := points.Bucket{Store: store, ClusterID: args.Source}
	key := tier.RestoreFolder(clusterID) + planObject
	data, err := readSealed(ctx, source, key)
	if errors.Is(err, objstore.ErrNotFound) {
		return nil, ErrNoPlan
	}
	if err != nil {
		return nil, err
	}
	var r config.Restoration
	err = json.Unmarshal(data, &r)
	name, isName := tier.ParsePointName(r.Point)
	if err != nil || !isName || r.ClusterID != clusterID {
		return nil, damagedForGood(key)
	}
	if err := checkSameRequest(ctx, source, r, name, args); err != nil {
		return nil, err
	}
	point, err := source.Read(ctx, name)
	if err != nil {
		return nil, fmt.Errorf("read the point of the plan: %w", err)
	}
	return newPlan(source, point, r)
}

// checkSameRequest refuses arguments that would have made another plan. Those that are left out agree with any.
func checkSameRequest(ctx context.Context, source points.Bucket, r config.Restoration, name tier.PointName, args config.Restore) error {
	const remedy = "For another restore, use empty directories and another cluster id"
	brokers := slices.Compact(slices.Sorted(slices.Values(args.Brokers)))
	switch {
	case r.Source != args.Source:
		return refused("cluster %s is being restored from cluster %s, not from %s. %s", r.ClusterID, r.Source, args.Source, remedy)
	case len(brokers) > 0 && !slices.Equal(brokers, r.Brokers):
		return refused("the plan for cluster %s has the brokers %v. %s", r.ClusterID, r.Brokers, remedy)
	case args.At.IsZero():
		return nil
	}
	listed, err := source.List(ctx)
	if err != nil {
		return err
	}
	wanted, _, err := source.Choose(ctx, listed, points.Choice{At: args.At, AllowPartial: args.AllowPartial})
	if errors.Is(err, points.ErrNoPoint) || err == nil && wanted.Name != name {
		return refused("the plan for cluster %s has the point of %s. %s", r.ClusterID, points.FormatTime(name.TimeMs), remedy)
	}
	return err
}
