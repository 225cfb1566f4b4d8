package testkit

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Brokers asks one broker which brokers are alive, and returns them in the order of their ids.
// kadm's BrokerMetadata does not ask. It repeats for five minutes what the client heard last.
func Brokers(ctx context.Context, cl kmsg.Requestor) ([]kmsg.MetadataResponseBroker, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	slices.SortFunc(resp.Brokers, func(a, b kmsg.MetadataResponseBroker) int { return cmp.Compare(a.NodeID, b.NodeID) })
	return resp.Brokers, nil
}

// AwaitBrokers waits until n brokers all list each other, and no other. They hear of a change one
// after the other, so the word of one is not enough.
func AwaitBrokers(t testing.TB, cl *kgo.Client, n int) {
	t.Helper()
	Await(t, fmt.Sprint(n, " brokers"), func(ctx context.Context) error {
		listed, err := Brokers(ctx, cl)
		if err != nil || len(listed) != n {
			return cmp.Or(err, fmt.Errorf("%d are listed", len(listed)))
		}
		for _, b := range listed {
			its, err := Brokers(ctx, cl.Broker(int(b.NodeID)))
			if err != nil || !slices.EqualFunc(its, listed, func(x, y kmsg.MetadataResponseBroker) bool { return x.NodeID == y.NodeID }) {
				return cmp.Or(err, fmt.Errorf("broker %d lists %+v", b.NodeID, its))
			}
		}
		return nil
	})
}
