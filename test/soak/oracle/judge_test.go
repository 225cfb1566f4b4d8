package oracle

import (
	"cmp"
	"context"
	"slices"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/tidemark-io/tidemark/internal/testkit/lossoracle"
	"github.com/tidemark-io/tidemark/internal/wait"
)

// judge compares what the tools report with the ledgers.
type judge struct {
	site  *site
	files map[string]*file // by group
}

// file has the evidence about one group.
type file struct {
	*group
	// latest is from the last reading, and claims has each loss that any reading has shown.
	latest lossoracle.Group
	claims []lossoracle.Loss
	// unmentioned and disagreement are the first violations of properties 2 and 3.
	unmentioned, disagreement error
	uncovered                 string
}

func newJudge(s *site, groups []*group) *judge {
	j := &judge{site: s, files: map[string]*file{}}
	for _, g := range groups {
		j.files[g.name] = &file{group: g}
	}
	return j
}

// read runs "tidemark lag" for the groups of all cases.
func (j *judge) read(ctx context.Context) error {
	var topics []string
	for _, f := range j.files {
		topics = append(topics, f.topic)
	}
	groups, err := j.site.lag(ctx, topics)
	if err != nil {
		return err
	}
	for name, f := range j.files {
		f.latest = groups[name]
		for _, loss := range f.latest.First().Losses {
			if !slices.Contains(f.claims, loss) {
				f.claims = append(f.claims, loss)
			}
		}
	}
	return nil
}

func (f *file) unprocessed() lossoracle.Offsets { return f.ledger.Missing(0, f.passed) }

func (f *file) unmentionedLoss() error {
	if !f.played {
		return nil
	}
	return lossoracle.UnmentionedLoss(f.latest, f.unprocessed())
}

// settle reads until every real loss is mentioned, or patience runs out.
func (j *judge) settle(t *testing.T) {
	for began := time.Now(); wait.Sleep(t.Context(), readEvery) == nil; {
		err := j.read(t.Context())
		isLast := time.Since(began) > *patience
		if err != nil && isLast {
			t.Fatal(err)
		}
		isPending := err != nil || time.Since(began) < minWatch
		for _, f := range j.files {
			isPending = isPending || f.unmentioned == nil && f.unmentionedLoss() != nil
		}
		if !isPending || isLast {
			break
		}
	}
	for _, f := range j.files {
		f.unmentioned = cmp.Or(f.unmentioned, f.unmentionedLoss())
	}
}

// compareViews checks property 3. The views are read one after the other, so a difference must last to count.
func (j *judge) compareViews(t *testing.T, groups []*group) {
	const attempts = 3
	groups = slices.DeleteFunc(slices.Clone(groups), func(g *group) bool { return !g.played })
	for _, g := range groups {
		f := j.files[g.name]
		f.uncovered = f.latest.NotCovered()
	}
	for attempt := 1; len(groups) > 0; attempt++ {
		listings, err := j.site.readListings(t.Context())
		err = cmp.Or(err, j.read(t.Context()))
		var comparing errgroup.Group
		comparing.SetLimit(8)
		for _, g := range groups {
			f := j.files[g.name]
			comparing.Go(func() error {
				f.disagreement = cmp.Or(err, j.site.compare(t.Context(), f.latest, listings))
				return nil
			})
		}
		comparing.Wait()
		groups = slices.DeleteFunc(groups, func(g *group) bool { return j.files[g.name].disagreement == nil })
		if len(groups) > 0 && (attempt == attempts || wait.Sleep(t.Context(), readEvery) != nil) {
			return
		}
	}
}

func (j *judge) report(t *testing.T, cases []*group, total *score) {
	total.mu.Lock()
	defer total.mu.Unlock()
	for _, c := range cases {
		if !c.played {
			continue // its subtest has failed
		}
		for _, g := range withNeighbors([]*group{c}) {
			f := j.files[g.name]
			count := func(sum *int, property string, violation error) {
				if violation != nil {
					*sum++
					t.Errorf("%s of %s: %v\n\t%v", property, g.name, violation, c.scenario)
				}
			}
			count(&total.falseLosses, "false loss", lossoracle.FalseLoss(f.claims, &f.ledger, f.end))
			count(&total.unmentioned, "unmentioned loss", f.unmentioned)
			count(&total.disagreements, "views disagree", f.disagreement)
		}
		f := j.files[c.name]
		total.cases++
		if f.uncovered == "" {
			total.covered++
		} else {
			t.Logf("not covered (%s): %v", f.uncovered, c.scenario)
		}
		unprocessed := f.unprocessed()
		lost, rest := unprocessed.Split(f.latest.First().Losses)
		possiblyLost, _ := rest.Split(f.latest.First().PossiblyLost)
		total.withLoss += min(1, len(unprocessed))
		for _, loss := range f.latest.First().Losses {
			total.counts++
			if loss.IsBound() {
				total.bounds++
			}
		}
		total.unprocessed += len(unprocessed)
		total.lost += len(lost)
		total.possiblyLost += len(possiblyLost)
	}
}
