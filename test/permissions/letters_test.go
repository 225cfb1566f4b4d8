package permissions

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/security/acl"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// deadLetters has a user who may set up a group and write to a dead-letter topic, but at first not read what the
// group's worker rejects.
func (s *scene) deadLetters(t *testing.T) {
	const group, topic, letters = "rejecting", "confidential", "dlq.copier"
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	s.CreateTopic(topic, 1)
	s.CreateTopic(letters, 1, "errors.deadletterqueue.group.enable=true")
	set := func(name, value string, want kerrors.Code) {
		resp := s.ask("copier", forClients, &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
		}}})
		wantCode(t, name, resp.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode, want)
	}
	s.Grant(entry("copier", acl.Allow, acl.AlterConfigs, acl.Group, group))
	set("errors.deadletterqueue.topic.name", letters, kerrors.TopicAuthorizationFailed)
	set("share.auto.offset.reset", "earliest", kerrors.None)
	set("errors.deadletterqueue.copy.record.enable", "true", kerrors.None)
	s.Grant(entry("copier", acl.Allow, acl.Write, acl.Topic, letters))
	set("errors.deadletterqueue.topic.name", letters, kerrors.None)
	set("errors.deadletterqueue.set.by", "", kerrors.None)
	s.Grant(entry("copier", acl.Allow, acl.Read, acl.Topic, letters)) // the broker has the settings when it has this
	worker, reader := s.Client(testkit.Superuser, kgo.ShareGroup(group), kgo.ConsumeTopics(topic)), s.Client(testkit.Superuser, kgo.ConsumeTopics(letters))
	next := func(cl *kgo.Client) *kgo.Record {
		for ctx.Err() == nil {
			for r := range cl.PollFetches(ctx).RecordsAll() {
				return r
			}
		}
		t.Fatal("no record comes")
		return nil
	}
	reject := func() {
		if err := s.Root().ProduceSync(ctx, &kgo.Record{Topic: topic, Key: []byte("k"), Value: []byte("secret")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		next(worker).Ack(kgo.AckReject)
		if err := worker.FlushAcks(ctx); err != nil {
			t.Fatal(err)
		}
	}
	letter := func() string {
		r := next(reader)
		return fmt.Sprintf("%s=%s %s", r.Key, r.Value, r.Headers[len(r.Headers)-1].Key)
	}
	reject()
	if got := letter(); got != "= "+types.DeadLetterOmitted {
		t.Errorf("without Read the letter has %q", got)
	}
	s.Grant(entry("copier", acl.Allow, acl.Read, acl.Topic, topic))
	reject()
	if got := letter(); got != "k=secret __dlq.errors.message" {
		t.Errorf("with Read the letter has %q", got)
	}

	// Without Write the letter waits, also if the user tries to leave its group without a writer.
	s.revoke(entry("copier", acl.Allow, acl.Write, acl.Topic, letters))
	set("errors.deadletterqueue.topic.set.by", "", kerrors.None)
	reject()
	ends, err := s.Admin().ListEndOffsets(ctx, letters)
	if end, _ := ends.Lookup(letters, 0); err != nil || end.Offset != 2 {
		t.Errorf("without Write there are %d letters: %v", end.Offset, err)
	}
	s.Grant(entry("copier", acl.Allow, acl.Write, acl.Topic, letters))
	if got := letter(); got != "k=secret __dlq.errors.message" {
		t.Errorf("the letter that has waited has %q", got)
	}
}
