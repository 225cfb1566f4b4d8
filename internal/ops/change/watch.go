package change

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/tidemark-io/tidemark/internal/client/ledger"
	"github.com/tidemark-io/tidemark/internal/ops/change/staged"
	"github.com/tidemark-io/tidemark/internal/ops/reconcile"
	"github.com/tidemark-io/tidemark/internal/ops/reconcile/match"
	"github.com/tidemark-io/tidemark/internal/ops/source"
)

// watcher reads the cluster repeatedly. It remembers since when the log ends have not
// moved, and since when a partition cannot take writes.
type watcher struct {
	c          *Change
	t          Tools
	groups     []string // those that read the topic; nil before the first reading
	ends       string   // of the logs, at the last reading
	stillSince time.Time
	badSince   time.Time
	matched    bool // the events were compared, and nothing is open
	faults     []string
}

func (w *watcher) read(ctx context.Context) (*staged.Reading, error) {
	p := &w.c.Plan
	if len(p.Groups) > 0 {
		w.groups = p.Groups
	}
	now, err := take(ctx, p, w.t, w.groups)
	if err != nil {
		return nil, err
	}
	if w.groups == nil && now.Manifest.GroupsListed() { // a cluster may have thousands of groups that have nothing to do with it
		w.groups = []string{}
		for _, g := range now.Groups {
			if len(g.Lines) > 0 || g.Error != "" {
				w.groups = append(w.groups, g.Group)
			}
		}
	}
	at := time.Now()
	ends := ""
	for _, partition := range now.PartitionsOf(p.Topic) {
		ends += fmt.Sprint(partition.HighWatermark, " ")
	}
	if ends != w.ends || w.stillSince.IsZero() {
		w.ends, w.stillSince = ends, at
	}
	if p.Bad(now) == "" {
		w.badSince = time.Time{}
	} else if w.badSince.IsZero() {
		w.badSince = at
	}
	r := &staged.Reading{Before: w.c.before, Now: now, NowMs: at.UnixMilli(), StillMs: at.Sub(w.stillSince).Milliseconds()}
	if !w.badSince.IsZero() {
		r.BadMs = at.Sub(w.badSince).Milliseconds()
	}
	return r, w.complete(ctx, r)
}

// complete adds what only some steps need.
func (w *watcher) complete(ctx context.Context, r *staged.Reading) error {
	p, step := &w.c.Plan, w.c.State.Step
	_, bySize := p.Limit("retention.bytes")
	switch {
	case p.Kind == staged.DualPublish && (step == staged.Publish && staged.HasRecords(r.Now, p.New) || step == staged.Reconcile):
		return orLater(r, w.pair(ctx, r))
	case step == staged.Reconcile:
		return orLater(r, w.match(ctx, r))
	case p.Kind == staged.Unclean:
		return w.acked(ctx, r)
	case bySize:
		w.sizes(ctx, r)
	}
	return nil
}

// orLater leaves a comparison open if its error may pass. Right after an election, not every
// broker knows the new leader.
func orLater(r *staged.Reading, err error) error {
	if !kerr.IsRetriable(err) {
		return err
	}
	r.Open = append(r.Open, "the ids are not compared yet: "+err.Error())
	return nil
}

// sizes reads how large the log of each leader is.
func (w *watcher) sizes(ctx context.Context, r *staged.Reading) {
	ctx, cancel := context.WithTimeout(ctx, w.t.Timeout)
	defer cancel()
	partitions, set := r.Now.PartitionsOf(w.c.Plan.Topic), kadm.TopicsSet{}
	for _, at := range partitions {
		set.Add(at.Topic, at.Partition)
	}
	dirs, _ := kadm.NewClient(w.t.Client).DescribeAllLogDirs(ctx, set) // the step reports a size that it misses
	r.SizeBytes = map[int32]int64{}
	for _, at := range partitions {
		if log, ok := dirs[at.Leader].LookupPartition(at.Topic, at.Partition); ok {
			r.SizeBytes[at.Partition] = log.Size
		}
	}
}

// acked reads from the senders' ledgers how far each partition was acknowledged.
func (w *watcher) acked(ctx context.Context, r *staged.Reading) error {
	o, err := options(&w.c.Plan, w.t)
	if err != nil {
		return err
	}
	r.Acked = map[int32]int64{}
	for _, s := range o.Sent {
		err := s.Read(ctx, func(e *ledger.Entry) error {
			if cmp.Or(e.Outcome, ledger.Acked) == ledger.Acked && e.Offset >= 0 && r.Now.Find(o.Topic, e.Partition) != nil {
				r.Acked[e.Partition] = max(r.Acked[e.Partition], e.Offset+1)
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("ledger (sent): %w", err)
		}
	}
	return nil
}

// TryLedgers reads the first line of each ledger of a plan. Most changes need them only after
// the switch, which is too late to learn of a wrong path.
func TryLedgers(ctx context.Context, p *staged.Plan, t Tools) error {
	o, err := options(p, t)
	if err != nil {
		return err
	}
	enough := errors.New("the ledger can be read")
	for _, s := range slices.Concat(o.Sent, o.Effects) {
		if err := s.Read(ctx, func(*ledger.Entry) error { return enough }); err != nil && !errors.Is(err, enough) {
			return err
		}
	}
	return nil
}

func options(p *staged.Plan, t Tools) (reconcile.Options, error) {
	id, err := source.ParseID(p.ID)
	if err != nil {
		return reconcile.Options{}, err
	}
	o := reconcile.Options{Client: t.Client, Topic: p.Topic, ID: id, Items: 1, Grace: time.Duration(p.QuietMs) * time.Millisecond}
	if len(p.Groups) == 1 {
		o.Group = p.Groups[0]
	}
	ledgers := source.LedgerOptions{Client: t.Client, Topic: p.Topic, Group: o.Group, ID: id}
	if o.Sent, err = ledgers.OpenAll(source.Sender, p.Sent, p.SentQuery); err != nil {
		return o, err
	}
	o.Effects, err = ledgers.OpenAll(source.Consumer, p.Effects, p.EffectsQuery)
	return o, err
}

func (w *watcher) pair(ctx context.Context, r *staged.Reading) error {
	o, err := options(&w.c.Plan, w.t)
	if err != nil {
		return err
	}
	res, err := reconcile.Pair(ctx, o, w.c.Plan.New)
	for _, c := range res.Classes {
		switch c.Word {
		case match.OnlyOld:
			r.Missing = c.Count
		case match.OnlyNew:
			r.Extra = c.Count
		case match.Undecided:
			r.Open = append(r.Open, fmt.Sprintf("%s %d", c.Word, c.Count))
		}
	}
	r.Compared = err == nil
	return err
}

// match compares the ledgers with the log until nothing is undecided. After that it
// returns the same result again without reading them.
func (w *watcher) match(ctx context.Context, r *staged.Reading) error {
	p := &w.c.Plan
	if w.matched || len(p.Sent)+len(p.Effects) == 0 {
		r.Faults = w.faults
		return nil
	}
	o, err := options(&w.c.Plan, w.t)
	if err != nil {
		return err
	}
	res, err := reconcile.Ledgers(ctx, o)
	if err != nil {
		return err
	}
	for _, c := range res.Classes {
		text := fmt.Sprintf("%s %d", c.Word, c.Count)
		if len(c.First) > 0 {
			text += fmt.Sprintf(" (%s: %s)", c.First[0].ID, c.First[0].Note)
		}
		switch {
		case (c.Word == match.Lost || c.Word == match.NoRecord) && c.Count <= p.Loss:
		case c.Word == match.InHand && len(w.c.State.Barrier.Points) == 0: // while senders write, some always are
		case c.Word.Level() == match.Finding:
			r.Faults = append(r.Faults, text)
		case c.Word.Level() == match.Open:
			r.Open = append(r.Open, text)
		}
	}
	w.matched, w.faults = len(r.Open) == 0, r.Faults
	return nil
}
