package mirror

import (
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

func TestAMoveStopsAtAProducerThatAlsoWritesToATopicThatStays(t *testing.T) {
	t.Parallel()
	s := newSite(t, rig.Spec{}, rig.Spec{})
	s.old.CreateTopic("orders", 1)
	s.old.CreateTopic("clicks", 1)
	writeBoth := func(c *testkit.Cluster) {
		s.must(c.Client(testkit.Superuser).ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}, &kgo.Record{Topic: "clicks"}).FirstErr())
	}
	writeBoth(s.old)
	s.tm("mirror check old --topics orders|clicks --verbose").wants(0, `^  orders \(a producer also writes to clicks\)`)
	s.run("orders|clicks")
	s.awaitFollowing("orders", "clicks")
	s.untilCode(0, "change plan cutover orders,clicks --mirror old --dir both %s", briefly).lacks("PRODUCER")
	s.tm("change plan cutover orders --mirror old %s", briefly).wants(0, "PRODUCER")
	s.tm("change run change-cutover-orders --all").wants(2, "stay in old", "PRODUCER: clicks")
	s.tm("change run change-cutover-orders --all --resume split").wants(0)
	s.cutOver("clicks") // its producer's other topic has moved

	s.tm("change plan rollback orders %s", briefly).wants(0).lacks("PRODUCER") // the producer that was copied does not write here
	writeBoth(s.fresh)
	s.tm("change run change-rollback-orders --all").wants(2, "stay in this cluster", "PRODUCER: clicks")
	s.tm("change run change-rollback-orders --all --resume split").wants(0)
	s.tm("topic delete orders --yes").wants(0)
	s.awaitFollowing("orders") // a topic that has gone back may move again
}

func TestACutoverStopsAtQuotasACLsAndGroupSettingsThatStayBehind(t *testing.T) {
	t.Parallel()
	secured := rig.Spec{
		Security:  &rig.Security{Users: []string{"shop"}, Mechanisms: []string{rig.Plain}, Nodes: rig.Plaintext},
		Listeners: []rig.Listener{{Protocol: rig.SASLPlaintext}},
	}
	s := newSite(t, secured, secured)
	s.old.CreateTopic("orders", 1)
	s.old.Allow("shop", kmsg.ACLResourceTypeTopic, "orders", kadm.OpWrite)
	s.old.Allow("shop", kmsg.ACLResourceTypeTopic, "other", kadm.OpWrite)
	s.send(s.old, "orders", "first")
	member := s.old.Client(testkit.Superuser, kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"),
		kgo.Balancers(kgo.StickyBalancer()), kgo.ServerSideBalancer())
	s.must(member.PollFetches(t.Context()).Err(), member.CommitUncommittedOffsets(t.Context()))
	member.Close()
	copies := []string{
		"config set --group billing consumer.session.timeout.ms=50000", "quota set --user shop producer_byte_rate=1000000",
	}
	s.tm("%s --context old", copies[0]).wants(0)
	s.tm("%s --context old --yes", copies[1]).wants(0)
	s.tm("mirror check old --topics orders --verbose").wants(0, copies...)
	s.run("orders")
	s.awaitFollowing("orders")

	s.untilCode(0, "change plan cutover orders --mirror old %s", briefly).wants(0, "QUOTAS")
	s.tm("change run change-cutover-orders --all").wants(2, copies[0], copies[1], "User:shop Write on topic orders")
	s.tm("%s", copies[0]).wants(0)
	s.tm("%s --yes", copies[1]).wants(0)
	s.fresh.Allow("shop", kmsg.ACLResourceTypeTopic, "orders", kadm.OpWrite)
	s.tm("change plan cutover orders --mirror old --dir again %s", briefly).wants(0).lacks("OBSTACLE|not compared|cannot be recorded")
	s.tm("change run again --all").wants(0)
}

// newSiteOfFake returns a site whose source is a fake with the topic orders, which has one record.
func newSiteOfFake(t *testing.T) (*site, *kfake.Cluster) {
	t.Helper()
	fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders"))
	s := &site{t: t, dir: t.TempDir()}
	s.must(err, os.Mkdir(s.path("sources"), 0o700), os.Mkdir(s.path("contexts"), 0o700))
	t.Cleanup(fake.Close)
	s.logInToSource(rig.Login{Addrs: fake.ListenAddrs(), Protocol: rig.Plaintext})
	s.fresh = testkit.Start(t, rig.Spec{Settings: append(quickSettings(1), "mirror.sources.dir="+s.path("sources"))})
	s.writeClientFile("contexts/new.properties", s.fresh.Login(testkit.Superuser))
	s.fresh.AwaitCoordinator()
	producer := testkit.ClientOf(t, strings.Join(fake.ListenAddrs(), ","))
	s.must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("first")}).FirstErr())
	return s, fake
}

func TestACutoverGoesOnFromAServiceThatRefusesItsChecksOnceAPersonAccepts(t *testing.T) {
	t.Parallel()
	s, fake := newSiteOfFake(t)
	fake.ControlKey(int16(kmsg.ListOffsets), func(req kmsg.Request) (kmsg.Response, error, bool) {
		fake.KeepControl()
		asked := req.(*kmsg.ListOffsetsRequest)
		return testkit.FailedListing(asked, kerr.InvalidRequest), nil, asked.ReplicaID != -1
	})
	fake.ControlKey(int16(kmsg.DescribeProducers), func(req kmsg.Request) (kmsg.Response, error, bool) {
		fake.KeepControl()
		resp := req.ResponseKind().(*kmsg.DescribeProducersResponse)
		refused := []kmsg.DescribeProducersResponseTopicPartition{{ErrorCode: kerr.ClusterAuthorizationFailed.Code}}
		resp.Topics = []kmsg.DescribeProducersResponseTopic{{Topic: "orders", Partitions: refused}}
		return resp, nil, true
	})
	s.tm("mirror check old --topics orders").wants(0, "refuses DescribeProducers")
	s.run("orders")
	s.awaitFollowing("orders")
	s.tm("change plan cutover orders --mirror old %s", briefly).wants(0, "UNCHECKED")
	s.tm("change run change-cutover-orders --all").wants(2, "old rejects DescribeProducers", "log end offsets")
	s.tm("change run change-cutover-orders --all --resume checked").wants(0, "This cluster accepts writes")
}

func TestMessagesFromBeforeKafka011AreNamedWithAWayThatKeepsThem(t *testing.T) {
	t.Parallel()
	s, fake := newSiteOfFake(t)
	message := kmsg.MessageV1{MessageSize: 26, Magic: 1, Key: []byte("k"), Value: []byte("old")}
	fake.ControlKey(int16(kmsg.Fetch), func(req kmsg.Request) (kmsg.Response, error, bool) {
		fake.KeepControl()
		resp := req.ResponseKind().(*kmsg.FetchResponse)
		for _, asked := range req.(*kmsg.FetchRequest).Topics {
			answer := kmsg.NewFetchResponseTopicPartition()
			answer.HighWatermark = 1
			answer.RecordBatches = message.AppendTo(nil)
			resp.Topics = append(resp.Topics, kmsg.FetchResponseTopic{
				Topic: asked.Topic, TopicID: asked.TopicID, Partitions: []kmsg.FetchResponseTopicPartition{answer},
			})
		}
		return resp, nil, true
	})
	s.tm("mirror check old --topics orders").wants(2, "OLD FORMAT: orders")
	s.run("orders")
	s.until("UNREADABLE at 0", "mirror status old").wants(2, "rewrite each key").lacks("delete its records")
}
