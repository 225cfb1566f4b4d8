package controller

import "github.com/tidemark-io/tidemark/internal/protocol/kerrors"

// MutationQuota is asked before the partitions of one topic are created or deleted (KIP-599). It
// reports whether the client's controller_mutation_rate allows that. Nil allows everything.
type MutationQuota func(topic string, partitions int) bool

func (q MutationQuota) check(topic string, partitions int) *kerrors.Error {
	if q == nil || q(topic, partitions) {
		return nil
	}
	return kerrors.New(kerrors.ThrottlingQuotaExceeded, "%s", kerrors.ThrottlingQuotaExceeded.Description())
}
