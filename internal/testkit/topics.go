package testkit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// CreateTopic creates a topic with the cluster's default replication factor and with settings as
// KEY=VALUE. It returns when the leaders serve all partitions, and every broker that responds knows them.
func CreateTopic(t testing.TB, cl *kgo.Client, name string, partitions int32, settings ...string) kadm.TopicID {
	t.Helper()
	configs := map[string]*string{}
	for _, s := range settings {
		key, value, _ := strings.Cut(s, "=")
		configs[key] = &value
	}
	var id kadm.TopicID
	tried := false
	Await(t, "the topic "+name, func(ctx context.Context) error {
		made, err := kadm.NewClient(cl).CreateTopic(ctx, partitions, -1, configs, name)
		var refusal *kerr.Error
		switch {
		case err == nil:
			id = made.ID
		case tried && errors.Is(err, kerr.TopicAlreadyExists): // from an attempt that timed out
			return nil
		case errors.As(err, &refusal) && !refusal.Retriable && refusal != kerr.InvalidReplicationFactor: // brokers may be missing yet
			t.Fatalf("create the topic %s: %v: %s", name, err, made.ErrMessage)
		}
		tried = true
		return err
	})
	AwaitLeaders(t, cl, name)
	awaitTopicOnAllBrokers(t, cl, name)
	return id
}

// AwaitLeaders waits until each partition of the topics has a leader that serves it.
func AwaitLeaders(t testing.TB, cl *kgo.Client, topics ...string) {
	t.Helper()
	Await(t, fmt.Sprint("the leaders of ", topics), func(ctx context.Context) error {
		ends, err := kadm.NewClient(cl).ListEndOffsets(ctx, topics...)
		for _, topic := range topics {
			if len(ends[topic]) == 0 {
				return cmp.Or(err, fmt.Errorf("%s has no partitions", topic))
			}
		}
		return cmp.Or(err, ends.Error())
	})
}

// CreateTopic is the function of that name, as Superuser.
func (c *Cluster) CreateTopic(name string, partitions int32, settings ...string) kadm.TopicID {
	c.T.Helper()
	return CreateTopic(c.T, c.Root(), name, partitions, settings...)
}
