package cases

import (
	"context"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

func init() {
	register("GroupVersion", caseGroupVersion)
}

// caseGroupVersion lowers the feature group.version to 0 while a KIP-848 group has a
// member. The broker then refuses the protocol, for that member too, until the feature is
// raised.
func caseGroupVersion(t *testing.T, b broker) {
	group := unique(t, "g")
	c := committer(t, b, group)
	set := func(level int16, upgrade int8) {
		t.Helper()
		req := kmsg.NewPtrUpdateFeaturesRequest()
		req.Version, req.TimeoutMillis = 1, 10_000
		u := kmsg.NewUpdateFeaturesRequestFeatureUpdate()
		u.Feature, u.MaxVersionLevel, u.UpgradeType = "group.version", level, upgrade
		req.FeatureUpdates = append(req.FeatureUpdates, u)
		wantCode(t, "group.version", testkit.Do(c, req, kmsg.NewPtrUpdateFeaturesResponse()).ErrorCode, 0)
	}
	beat := func(epoch int32) *kmsg.ConsumerGroupHeartbeatResponse {
		req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
		req.Version, req.Group, req.MemberID, req.MemberEpoch, req.RebalanceTimeoutMillis = 1, group, "m", epoch, 30_000
		req.SubscribedTopicNames, req.Topics = []string{"t"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		return testkit.Do(c, req, kmsg.NewPtrConsumerGroupHeartbeatResponse())
	}
	describe := func() kmsg.ConsumerGroupDescribeResponseGroup {
		req := kmsg.NewPtrConsumerGroupDescribeRequest()
		req.Version, req.Groups, req.IncludeAuthorizedOperations = 1, []string{group}, true
		return testkit.Do(c, req, kmsg.NewPtrConsumerGroupDescribeResponse()).Groups[0]
	}
	joined := beat(0)
	wantCode(t, "join", joined.ErrorCode, 0)
	d := describe()
	wantCode(t, "describe", d.ErrorCode, 0)
	wantEqual(t, "operations", d.AuthorizedOperations, 3400) // read, delete, describe and the two of configs

	set(0, 2) // a safe downgrade
	const unsupported = 35
	awaitCode(t, "heartbeat at group.version 0", unsupported, func() int16 { return beat(joined.MemberEpoch).ErrorCode })
	wantCode(t, "join at group.version 0", beat(0).ErrorCode, unsupported)
	wantCode(t, "describe at group.version 0", describe().ErrorCode, unsupported)
	set(1, 1)
	awaitCode(t, "heartbeat at group.version 1", 0, func() int16 { return beat(joined.MemberEpoch).ErrorCode })
}

// awaitCode repeats a request until the broker has applied a change that the controller
// made.
func awaitCode(t *testing.T, what string, want int16, ask func() int16) {
	t.Helper()
	testkit.Await(t, what, func(context.Context) error {
		if got := ask(); got != want {
			return fmt.Errorf("code %d, want %d", got, want)
		}
		return nil
	})
}
