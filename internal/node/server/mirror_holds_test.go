package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// After each fault, the mirror of a sound topic must still copy.
func TestMirrorOfASourceWithFaults(t *testing.T) {
	t.Parallel()
	source := startSide(t, sourceClusterID, rig.Spec{
		Listeners: []rig.Listener{{Protocol: rig.Plaintext}, {Protocol: rig.SASLSSL}},
		Security:  &rig.Security{Nodes: rig.Plaintext, Mechanisms: []string{rig.Plain}, Users: []string{"reader"}},
		Settings:  []string{"admin.metrics.login=false"},
	}, 3, nil)
	pair := newMirrorPair(t, source, rig.Spec{}, 1, nil)
	pair.mirror("sound", source.create("sound", onFirstBroker, nil), mirroring.Following)
	var end int64
	run := func(name string, test func(*mirrorPair, string)) {
		pair.run(name, test)
		source.write("sound", 1, 1, name)
		end++
		pair.target.awaitCopy("sound", end)
	}
	pair.mirrorSilentSource("silent")
	run("each-failure-of-the-link-has-its-state", namesFailuresOfTheLink)
	run("a-damaged-batch-is-unreadable-until-it-is-sound", holdsAsUnreadable)
	run("a-marker-that-is-none-is-unreadable", holdsAtStrangeMarker)
	run("another-topic-or-cluster-is-not-copied", holdsAsOtherTopic)
	run("an-unclean-election-leaves-the-copy-whole", holdsAfterUncleanElection)
	if r := pair.target.awaitLink("silent", mirroring.LinkSilent); !strings.Contains(r.Detail, "no answer") || r.AnswerAgeMs != -1 {
		t.Errorf("a source that never answers: %+v", r)
	}
}

// mirrorSilentSource makes a mirror whose source takes connections, and says nothing.
func (p *mirrorPair) mirrorSilentSource(topic string) {
	mute, err := net.Listen("tcp", "127.0.0.1:0")
	p.source.must(err)
	p.t.Cleanup(func() { mute.Close() })
	p.writeClientFile("mute", "bootstrap.servers="+mute.Addr().String())
	p.mirror(topic, types.UUID{0: 1}, mirroring.Following, mirroring.SourceSetting, "mute")
}

func namesFailuresOfTheLink(p *mirrorPair, topic string) {
	id := p.source.create(topic, onFirstBroker, nil)
	p.source.write(topic, 1, 3, "secret")
	p.mirror(topic, id, mirroring.Following, mirroring.SourceSetting, "secured")
	want := func(link mirroring.Link, detail string) {
		p.t.Helper()
		r := p.target.awaitReport(topic, fmt.Sprint(link, ": ", detail), func(r mirroring.Report) bool {
			return r.Link == link && strings.Contains(r.Detail, detail)
		})
		if r.End != 0 || strings.Contains(r.Detail, "wrong") {
			p.t.Errorf("%+v", r)
		}
	}
	want(mirroring.LinkNoClientFile, "secured.properties")
	logIn := func(password string, more ...string) {
		p.writeClientFile("secured", append(more, "bootstrap.servers="+p.source.Nodes[0].Addr(string(rig.SASLSSL)),
			"security.protocol=SASL_SSL", "sasl.mechanism=PLAIN", "sasl.username=reader", "sasl.password="+password)...)
	}
	trust := "ssl.ca.location=" + p.source.CAFile()
	logIn("wrong", trust)
	want(mirroring.LinkLoginRefused, "SASL_AUTHENTICATION_FAILED")
	series := fmt.Sprintf(`tidemark_mirror_link_down{link="login refused",partition="0",source="secured",topic=%q}`, topic)
	testkit.AwaitMetric(p.t, p.target.adminOf(0), series, "1")
	logIn(rig.PasswordOf("reader"), trust)
	want(mirroring.LinkDenied, "TOPIC_AUTHORIZATION_FAILED")
	granted, err := p.source.admin.CreateACLs(p.t.Context(),
		kadm.NewACLs().Topics(topic).Allow("User:reader").Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternLiteral))
	p.source.must(err)
	p.source.must(granted[0].Err)
	p.target.awaitCopy(topic, 3)
}

// overwrite replaces bytes of the first segment of a topic on broker 0.
func (s side) overwrite(topic string, position int, b []byte) {
	s.t.Helper()
	f, err := s.disks[0].OpenReadWrite("/data/"+topic+"-0/00000000000000000000.log", false)
	s.must(err)
	_, err = f.WriteAt(b, int64(position))
	s.must(errors.Join(err, f.Close()))
}

// inFiles lets the appends of a topic reach its segment at once.
var inFiles = map[string]string{"durability": "relaxed"}

func holdsAsUnreadable(p *mirrorPair, topic string) {
	id := p.source.create(topic, onFirstBroker, inFiles)
	p.source.write(topic, 3, 5, "v")
	whole := p.source.logOf(0, topic)
	damaged := whole.batches[1]
	p.source.overwrite(topic, len(whole.batches[0])+len(damaged)-2, []byte("w"))
	p.mirror(topic, id, mirroring.Starting)
	if r := p.target.awaitHold(topic, "UNREADABLE at 5"); !strings.Contains(r.Detail, "CRC") || r.SourceEnd != 15 {
		p.t.Errorf("%+v", r)
	}
	p.wantCopyOf(replicaLog{end: 5, batches: whole.batches[:1]}, topic)
	p.source.overwrite(topic, len(whole.batches[0]), damaged)
	p.target.awaitCopy(topic, 15)
	p.wantCopyOf(whole, topic)
}

// holdsAtStrangeMarker: the checksum is right, and only the log notices that the record is no marker.
func holdsAtStrangeMarker(p *mirrorPair, topic string) {
	id := p.source.create(topic, onFirstBroker, inFiles)
	p.source.write(topic, 3, 1, "v")
	whole := p.source.logOf(0, topic)
	strange := batchOf(record.BuilderOptions{BaseOffset: 1, HasProducer: true, Transactional: true, Control: true}, 1, "v")
	p.source.overwrite(topic, len(whole.batches[0]), strange)
	p.mirror(topic, id, mirroring.Following)
	p.target.awaitHold(topic, "UNREADABLE at 1")
	p.wantCopyOf(replicaLog{end: 1, batches: whole.batches[:1]}, topic)
}

func holdsAsOtherTopic(p *mirrorPair, topic string) {
	id := p.source.create(topic, onFirstBroker, nil)
	p.source.write(topic, 1, 3, "first")
	p.mirror(topic, id, mirroring.Starting)
	p.target.awaitCopy(topic, 3)
	kept := p.source.logOf(0, topic)
	want := func(detail string) {
		p.t.Helper()
		p.target.awaitReport(topic, detail, func(r mirroring.Report) bool {
			return r.Hold == mirroring.OtherTopic && strings.Contains(r.Detail, detail)
		})
		p.wantCopyOf(kept, topic)
	}
	_, err := p.source.admin.DeleteTopic(p.t.Context(), topic)
	p.source.must(err)
	want("no such topic")
	id = p.source.create(topic, onFirstBroker, nil)
	p.source.write(topic, 1, 9, "second")
	p.source.deleteBelow(topic, 8)
	want("has the id " + id.String())
	p.target.set(topic, mirroring.SourceIDSetting, mirroring.SourceID{ClusterID: "third", TopicID: id}.String())
	want("leads to cluster " + sourceClusterID)
}

func holdsAfterUncleanElection(p *mirrorPair, topic string) {
	id := p.source.create(topic, []int32{1, 2}, map[string]string{"min.insync.replicas": "1"})
	p.mirror(topic, id, mirroring.Following)
	p.source.write(topic, 1, 5, "on both")
	p.source.stop(2)
	p.source.write(topic, 1, 5, "lost")
	p.target.awaitCopy(topic, 10)
	kept := p.source.logOf(1, topic)
	p.source.stop(1)
	p.target.awaitLink(topic, mirroring.LinkUnavailable)
	p.source.start(2)
	testkit.Await(p.t, "an unclean election", func(ctx context.Context) error {
		_, _ = p.source.kafka.Broker(0).Request(ctx, &kmsg.ElectLeadersRequest{
			ElectionType: 1, TimeoutMillis: 10_000, Topics: []kmsg.ElectLeadersRequestTopic{{Topic: topic, Partitions: []int32{0}}},
		})
		_, _, err := p.source.report(ctx, topic, 0)
		return err
	})
	p.target.awaitHold(topic, "AHEAD 5")
	p.source.write(topic, 2, 5, "other")
	if r := p.target.awaitHold(topic, "DIVERGED"); r.HoldNumber != 5 {
		p.t.Errorf("%+v", r)
	}
	// A hold is not stored. The next leader finds it again.
	p.target.stop(0)
	p.target.start(0)
	p.target.awaitHold(topic, "DIVERGED")
	p.wantCopyOf(kept, topic)
}
