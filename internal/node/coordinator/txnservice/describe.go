package txnservice

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/runtime"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/txn"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

type (
	description = kmsg.DescribeTransactionsResponseTransactionState
	listing     = kmsg.ListTransactionsResponseTransactionState
)

func read[T any](ctx context.Context, s *Service, tp types.TopicPartition, op func(*txn.Shard) (T, error)) (T, error) {
	return runtime.Await(ctx, func(done func(T, error)) {
		runtime.Read(s.runtime, tp, func(sh *txn.Shard, _ int64) (T, error) { return op(sh) }, done)
	})
}

// Describe answers DescribeTransactions. It describes each id once, so that a small request
// cannot ask for a huge response.
func (s *Service) Describe(ctx context.Context, req *kmsg.DescribeTransactionsRequest) *kmsg.DescribeTransactionsResponse {
	resp, seen := kmsg.NewPtrDescribeTransactionsResponse(), map[string]bool{}
	for _, id := range req.TransactionalIDs {
		if !seen[id] {
			seen[id] = true
			d, err := s.describe(ctx, id)
			d.TransactionalID, d.ErrorCode = id, int16(kerrors.CodeOf(err))
			resp.TransactionStates = append(resp.TransactionStates, d)
		}
	}
	return resp
}

func (s *Service) describe(ctx context.Context, id string) (description, error) {
	tp, _, err := s.shardOf(id)
	if err != nil {
		return description{}, err
	}
	return read(ctx, s, tp, func(sh *txn.Shard) (description, error) {
		st, ok := sh.Describe(id)
		if !ok {
			return description{}, kerrors.TransactionalIDNotFound
		}
		d := description{State: st.Status.String(), TimeoutMillis: st.TimeoutMs, StartTimestamp: st.StartedMs, ProducerID: st.Producer.ID, ProducerEpoch: st.Producer.Epoch}
		for _, t := range txn.ByTopic(st.Partitions) {
			d.Topics = append(d.Topics, kmsg.DescribeTransactionsResponseTransactionStateTopic(t))
		}
		if st.EndedItsEpoch() {
			apis.FlagEpochEnded.Set(&d.UnknownTags)
		}
		return d, nil
	})
}

// listTimeout bounds the time that a slow pattern can take on many long ids.
const listTimeout = 10 * time.Second

// List answers ListTransactions. While a shard is loading the response has only an error,
// because the list would be incomplete.
func (s *Service) List(ctx context.Context, req *kmsg.ListTransactionsRequest) *kmsg.ListTransactionsResponse {
	fail := func(err error) *kmsg.ListTransactionsResponse {
		return &kmsg.ListTransactionsResponse{ErrorCode: int16(kerrors.CodeOf(err))}
	}
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	matches, err := idMatcher(req.TransactionalIDPattern)
	if err != nil {
		return fail(err)
	}
	resp := kmsg.NewPtrListTransactionsResponse()
	states, producers, nowMs := setOf(req.StateFilters), setOf(req.ProducerIDFilters), s.runtime.Now().WallMs
	for name := range states {
		if !slices.Contains(kmsg.TransactionStateStrings(), name) {
			resp.UnknownStateFilters = append(resp.UnknownStateFilters, name)
		}
	}
	slices.Sort(resp.UnknownStateFilters)
	shards := s.runtime.Shards()
	if has := int64(len(shards)); apis.ExpectedShards.Or(&req.UnknownTags, has) != has {
		return fail(kerrors.CoordinatorNotAvailable)
	}
	for _, tp := range shards {
		found, err := read(ctx, s, tp, func(sh *txn.Shard) (found []listing, _ error) {
			for id, st := range sh.All() {
				if (len(states) == 0 || states[st.Status.String()]) && (len(producers) == 0 || producers[st.Producer.ID]) &&
					(req.DurationFilterMillis < 0 || nowMs-st.StartedMs > req.DurationFilterMillis) {
					found = append(found, listing{TransactionalID: id, ProducerID: st.Producer.ID, TransactionState: st.Status.String()})
				}
			}
			return found, nil
		})
		if err != nil {
			return fail(kerrors.CoordinatorLoadInProgress)
		}
		for _, l := range found { // not in the shard, because matching may be slow
			if ctx.Err() != nil {
				return fail(kerrors.CoordinatorNotAvailable)
			}
			if matches(l.TransactionalID) {
				resp.TransactionStates = append(resp.TransactionStates, l)
			}
		}
	}
	return resp
}

func setOf[T comparable](items []T) map[T]bool {
	set := make(map[T]bool, len(items))
	for _, item := range items {
		set[item] = true
	}
	return set
}

// idMatcher returns a function that reports whether pattern matches a whole id (KIP-1152).
func idMatcher(pattern *string) (func(id string) bool, error) {
	if pattern == nil || *pattern == "" {
		return func(string) bool { return true }, nil
	}
	whole, err := coordinator.CompileRegex(*pattern)
	if err != nil {
		return nil, kerrors.InvalidRegularExpression
	}
	return whole.MatchString, nil
}
