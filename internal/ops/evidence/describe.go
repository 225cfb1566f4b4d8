package evidence

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/ops/cluster"
)

// ReadQuorum asks the cluster for the state of its metadata quorum.
func ReadQuorum(ctx context.Context, cl *kgo.Client) (*Quorum, error) {
	return cluster.New(cl, 0).Quorum(ctx)
}

// ReadPartitions returns leaders, replicas and min.insync.replicas of all partitions.
func ReadPartitions(ctx context.Context, cl *kgo.Client) ([]Partition, error) {
	t := taker{&Evidence{}, Options{Cluster: cluster.New(cl, 0)}}
	if err := t.partitions(ctx); err != nil {
		return nil, err
	}
	t.settings(ctx)
	return t.e.Partitions, nil
}
