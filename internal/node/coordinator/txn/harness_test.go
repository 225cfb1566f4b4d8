package txn

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

const (
	id        = "id"
	timeoutMs = 10_000
)

type failer interface {
	Helper()
	Fatalf(format string, args ...any)
}

// rig stands in for the runtime. The topic "t" has two partitions, led by brokers 1 and 2.
type rig struct {
	*Shard
	t   failer
	now coordinator.Now
	im  *image.Image

	log           []coordinator.Record
	highWatermark int64
	parked        []coordinator.Effect
	held          bool // the high watermark stands still
	refusing      bool // the log takes no records
	noIDs         bool

	epoch  int32
	lastID int64
	sent   []Dispatch
	events []Event
}

var topicID = types.UUID{1}

func newRig(t failer) *rig {
	r := &rig{t: t, im: image.Empty()}
	r.publish(&recordschema.FeatureLevelRecord{Name: image.FeatureTransactionVersion, FeatureLevel: 2})
	r.publish(&recordschema.TopicRecord{Name: "t", TopicID: topicID})
	r.elect(0, 0)
	r.elect(1, 0)
	r.load()
	return r
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatalf("%v", err)
	}
}

func want[T comparable](r *rig, what string, got, want T) {
	r.t.Helper()
	if got != want {
		r.t.Fatalf("%s: %v, want %v", what, got, want)
	}
}

func (r *rig) publish(rec recordschema.MetadataRecord) {
	d := image.NewDelta(r.im)
	r.must(d.Replay(rec, r.im.Offset+1))
	r.im = d.Apply(r.im.Offset+1, 1)
}

func (r *rig) elect(p, epoch int32) {
	one := []int32{p + 1}
	r.publish(&recordschema.PartitionRecord{TopicID: topicID, PartitionID: p, Replicas: one, ISR: one, Leader: p + 1, LeaderEpoch: epoch, Directories: make([]types.UUID, 1)})
}

// load replaces the shard by one of the next coordinator epoch.
func (r *rig) load() {
	r.epoch, r.parked = r.epoch+1, nil
	r.Shard = NewShard(Env{
		Config: config.Defaults().Transactions, Epoch: r.epoch, Image: func() *image.Image { return r.im },
		NewProducerID: func() (int64, bool) { r.lastID++; return r.lastID, !r.noIDs },
		Send:          func(d Dispatch) { r.sent = append(r.sent, d) },
		Observe:       func(e Event) { r.events = append(r.events, e) },
	})
	for offset, rec := range r.log {
		r.must(r.Replay(int64(offset), -1, rec.Key, rec.Value))
	}
	r.Commit(r.highWatermark)
	r.write(r.Loaded(r.now))
	r.pass(0)
}

func (r *rig) write(out coordinator.Output) {
	for i, rec := range out.Records {
		r.must(r.Replay(int64(len(r.log)+i), -1, rec.Key, rec.Value))
	}
	if r.refusing && len(out.Records) > 0 {
		r.Revert(int64(len(r.log)))
		r.run(out.Effects, kerrors.CoordinatorNotAvailable)
		return
	}
	r.log, r.parked = append(r.log, out.Records...), append(r.parked, out.Effects...)
	if !r.held {
		r.release()
	}
}

func (r *rig) run(effects []coordinator.Effect, err error) {
	for _, e := range effects {
		r.write(e.Deliver(r.now, err))
	}
}

func take[T any](list *[]T) (taken []T) {
	taken, *list = *list, nil
	return taken
}

func (r *rig) release() {
	r.held, r.highWatermark = false, int64(len(r.log))
	r.Commit(r.highWatermark)
	r.run(take(&r.parked), nil)
}

func (r *rig) timeOutWrites() { r.run(take(&r.parked), kerrors.CoordinatorNotAvailable) }

func (r *rig) pass(ms int64) {
	r.now.TickMs += ms
	r.now.WallMs += ms
	for out, ok := r.FireTimer(r.now); ok; out, ok = r.FireTimer(r.now) {
		r.write(out)
	}
}

func do[T any](r *rig, res coordinator.Result[T]) T {
	r.write(coordinator.Output{Records: res.Records, Effects: res.Effects})
	return res.Response
}

func (r *rig) init(has record.Producer) Grant { return do(r, r.Init(r.now, id, timeoutMs, has)) }

func partitions(numbers ...int32) (tps []types.TopicPartition) {
	for _, p := range numbers {
		tps = append(tps, types.TopicPartition{Topic: "t", Partition: p})
	}
	return tps
}

func (r *rig) add(p record.Producer) kerrors.Code {
	return do(r, r.Add(r.now, Addition{ID: id, Producer: p, Partitions: partitions(0, 1)}))[0]
}

func (r *rig) end(p record.Producer, commit bool, version int16) Grant {
	return do(r, r.End(r.now, Ending{id, p, commit, version}))
}

func (r *rig) begin() record.Producer {
	r.t.Helper()
	p := r.init(record.NoProducer).Producer
	want(r, "add", r.add(p), kerrors.None)
	return p
}

// startAt gives the id a producer with this epoch.
func (r *rig) startAt(epoch int16) record.Producer {
	p := record.Producer{ID: 1 << 40, Epoch: epoch}
	r.write(r.store(r.now, id, State{Producer: p, TimeoutMs: timeoutMs, previous: record.NoProducer, nextID: -1}))
	return p
}

func (r *rig) answer(d Dispatch, code kerrors.Code) {
	r.write(r.Marked(r.now, d, slices.Repeat([]kerrors.Code{code}, len(d.Targets))))
}

func (r *rig) answerAll() {
	for _, d := range take(&r.sent) {
		r.answer(d, kerrors.None)
	}
}

func (r *rig) status() Status {
	st, _ := r.latest(id)
	return st.Status
}
