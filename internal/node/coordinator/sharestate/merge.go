package sharestate

import (
	"cmp"

	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

type batch = recordschema.StateBatch

// combine returns the batches of old and news from start on, sorted and without overlaps. Where two
// overlap, the higher delivery count wins, and then the higher state (PersisterStateBatchCombiner). old is
// the result of an earlier call; news may be in any order. Neither is changed.
func combine(old, news []batch, start int64) []batch {
	for i := 1; i < len(news); i++ {
		if news[i].First <= news[i-1].Last || news[i-1].First > news[i-1].Last {
			half := len(news) / 2
			return overlay(old, combine(combine(nil, news[:half], start), news[half:], start), start)
		}
	}
	return overlay(old, news, start)
}

// overlay is combine for two lists that are both sorted and without overlaps.
func overlay(a, b []batch, at int64) []batch {
	var out []batch
	for {
		if a, b = from(a, at), from(b, at); len(a) == 0 || len(b) > 0 && !leads(a[0], b[0], at) {
			a, b = b, a
		}
		if len(a) == 0 {
			return out
		}
		next := a[0]
		if next.First = max(next.First, at); len(b) > 0 && b[0].First > next.First {
			next.Last = min(next.Last, b[0].First-1)
		} else if len(b) > 0 {
			next.Last = min(next.Last, b[0].Last)
		}
		if n := len(out) - 1; n >= 0 && out[n].Last == next.First-1 && out[n].State == next.State && out[n].Deliveries == next.Deliveries {
			out[n].Last = next.Last
		} else {
			out = append(out, next)
		}
		if at = next.Last + 1; at < next.Last {
			return out
		}
	}
}

// from drops the first batches as long as they have no offset from at on.
func from(batches []batch, at int64) []batch {
	for len(batches) > 0 && batches[0].Last < max(at, batches[0].First) {
		batches = batches[1:]
	}
	return batches
}

// leads reports whether x decides the first offset from at on that x or y has.
func leads(x, y batch, at int64) bool {
	return cmp.Or(cmp.Compare(max(y.First, at), max(x.First, at)), cmp.Compare(x.Deliveries, y.Deliveries), cmp.Compare(x.State, y.State)) >= 0
}
