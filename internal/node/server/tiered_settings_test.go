package server

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/tidemark-io/tidemark/internal/extension/tiering"
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

const plantedBucketKey = "hunter2"

func TestSettingsNeverCostATieredTopicItsRecords(t *testing.T) {
	t.Parallel()
	const topic, records = "clicks", 300
	s := startTiered(t, t.TempDir(), 1,
		"remote.log.storage.access.key="+plantedBucketKey, "remote.log.storage.secret.key="+plantedBucketKey)
	s.create(topic, []int32{0}, tieredTopic())
	s.write(topic, records/10, 10, "a value of some length")
	first := s.awaitTiering(topic, "records that only the bucket has", func(r tiering.Report) bool { return r.LocalStart > 0 })

	s.handBackSettings(topic)
	s.wantNoBucketKey()

	s = s.restartedWith(config.BucketSetting+"=", "log.cleanup.policy=compact")
	s.awaitTiering(topic, "the leader", func(r tiering.Report) bool { return !r.AwaitsBucket })
	s.write(topic, 10, 10, "for a broker without the URL")
	s.awaitTiering(topic, "the missing URL as the cause", func(r tiering.Report) bool {
		return r.Start == 0 && r.ID == first.ID && strings.Contains(r.Detail, config.BucketSetting)
	})

	s = s.restartedWith("log.cleanup.policy=compact")
	s.awaitTiering(topic, "the rest in the bucket", func(r tiering.Report) bool { return r.TieredEnd == records+100 })
	s.wantOffsets(topic, 0, records+100)
}

// restartedWith restarts the only node with further settings, and connects to it again.
func (s side) restartedWith(settings ...string) side {
	s.stop(0)
	s.cluster.set = settings
	s.start(0)
	s.kafka = testkit.ClientOf(s.t, s.clientAddr(0))
	s.admin = kadm.NewClient(s.kafka)
	return s
}

// handBackSettings gives AlterConfigs all that DescribeConfigs shows, as programs do that change one setting.
func (s side) handBackSettings(topic string) {
	var all []kadm.AlterConfig
	testkit.Await(s.t, "the settings", func(ctx context.Context) error {
		described, err := s.admin.DescribeTopicConfigs(ctx, topic)
		if err != nil {
			return err
		}
		all = nil
		for _, c := range described[0].Configs {
			if c.Key != "cleanup.policy" { // it is to follow the broker's default
				all = append(all, kadm.AlterConfig{Name: c.Key, Value: c.Value})
			}
		}
		return described[0].Err
	})
	done, err := s.admin.AlterTopicConfigsState(s.t.Context(), all, topic)
	s.must(err)
	if done[0].Err != nil {
		s.t.Fatalf("%v: %s", done[0].Err, done[0].ErrMessage)
	}
}

func (s side) wantNoBucketKey() {
	described, err := s.admin.DescribeBrokerConfigs(s.t.Context(), 0)
	s.must(errors.Join(err, described[0].Err))
	var shown strings.Builder
	for _, c := range described[0].Configs {
		fmt.Fprintln(&shown, c.Key, c.MaybeValue())
	}
	for _, n := range s.nodes {
		shown.WriteString(n.logs.find(s.t, `(?s)(.*)`) + n.out.find(s.t, `(?s)(.*)`))
	}
	if strings.Contains(shown.String(), plantedBucketKey) {
		s.t.Errorf("a key of the bucket is shown:\n%s", &shown)
	}
}
