package world

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/sim/promise"
)

const (
	// guardedTopic does not exist. A node tells that only to a user who may describe it.
	guardedTopic = "guarded"
)

// changeAccess leads one guest after the other through all states, and asks some node after each change.
func (w *world) changeAccess() {
	password := w.writeRealFile("guest.password", passwordOf("guest"))
	for i := 1000 * w.generation; !w.isOver; i++ { // a restored cluster may have guests of its original
		guest := fmt.Sprint("guest-", i)
		right := []string{guest, "--operation", "Describe", "--topic", guardedTopic, "--yes"}
		login := pick(w, scram.Auth{User: guest, Pass: passwordOf("guest")}.AsSha256Mechanism(), plain.Auth{User: guest, Pass: passwordOf("guest")}.AsMechanism())
		session := w.newSession(guest, login)
		for _, change := range []struct {
			command []string
			answer  error
		}{
			{[]string{"user", "add", guest, "--password-file", password, "--mechanism", "SCRAM-SHA-256"}, kerr.TopicAuthorizationFailed},
			{append([]string{"acl", "allow"}, right...), kerr.UnknownTopicOrPartition},
			{append([]string{"acl", "remove"}, right...), kerr.TopicAuthorizationFailed},
			{[]string{"user", "delete", guest, "--yes"}, kerr.SaslAuthenticationFailed},
		} {
			time.Sleep(w.UpTo(4 * time.Second))
			if w.isOver || !w.tryCommand(change.command...) {
				break // the request may arrive at any later time
			}
			session.checkAccess(change.answer)
		}
		session.client.Close()
	}
}

// answerTo returns what a node with some metadata must answer a guest who asks for guardedTopic.
func answerTo(guest string, im *image.Image) error {
	if _, exists := im.Scram.Get(int8(kadm.ScramSha256), guest); !exists {
		return kerr.SaslAuthenticationFailed
	}
	return rightOf(guest, im)
}

// rightOf is answerTo for a user who can log in.
func rightOf(user string, im *image.Image) error {
	if slices.ContainsFunc(slices.Collect(im.ACLs.All()), func(a *image.ACL) bool { return a.Principal == "User:"+user }) {
		return kerr.UnknownTopicOrPartition
	}
	return kerr.TopicAuthorizationFailed
}

// session is a client that stays connected to one node.
type session struct {
	*world
	user   string
	login  sasl.Mechanism
	node   *node
	client *kgo.Client
	// token is nil unless the user has got one, which must end with the user.
	token *kmsg.CreateDelegationTokenResponse
}

func (w *world) newSession(user string, login sasl.Mechanism) *session {
	n := pick(w, w.nodes...)
	return &session{world: w, user: user, login: login, node: n, client: w.clientOf([]string{n.address(clientPort)}, w.security.options(login)...)}
}

// checkAccess waits until the running nodes have a change. A node that starts later must not answer from older metadata.
func (s *session) checkAccess(want error) {
	hasChange := func(im *image.Image) bool { return errors.Is(answerTo(s.user, im), want) }
	s.awaitEverywhere(hasChange)
	s.check(want, hasChange)
	s.checkLogin(s.user, s.login, want, hasChange)
	switch {
	case errors.Is(want, kerr.UnknownTopicOrPartition):
		wrong := pick(s.world, scram.Auth{User: s.user, Pass: "wrong"}.AsSha256Mechanism(), plain.Auth{User: s.user, Pass: "wrong"}.AsMechanism())
		s.checkLogin(s.user, wrong, kerr.SaslAuthenticationFailed, hasChange)
		s.token, _ = s.createToken()
	case errors.Is(want, kerr.SaslAuthenticationFailed) && s.token != nil:
		s.checkLogin(s.token.TokenID, tokenLogin(s.token), want, hasChange)
	}
}

// checkLogin is check for a new connection to any node.
func (w *world) checkLogin(user string, login sasl.Mechanism, want error, hasChange func(*image.Image) bool) {
	s := w.newSession(user, login)
	defer s.client.Close()
	s.check(want, hasChange)
}

// check asks for guardedTopic. The node must answer with want, unless a late request has undone the change.
func (s *session) check(want error, hasChange func(*image.Image) bool) {
	got := askForGuardedTopic(s.client)
	s.tell("%s asks node %d for topic %s, and gets: %v", s.user, s.node.id, guardedTopic, got)
	if _, isAnswer := errors.AsType[*kerr.Error](got); !isAnswer {
		return
	}
	s.count("answers to guests")
	if s.lookAtMetadata(); !errors.Is(got, want) && hasChange(s.metadata) {
		s.fail(promise.AccessHolds, "node %d answers %s with %v, and not with %v", s.node.id, s.user, got, want)
	}
}

func askForGuardedTopic(client *kgo.Client) error {
	ctx, cancel := context.WithTimeout(context.Background(), stepTimeout)
	defer cancel()
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: new(guardedTopic)}}
	response, err := request.RequestWith(ctx, client.SeedBrokers()[0])
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Topics[0].ErrorCode)
}

// requireAdmitted fails if a workload is refused, which has had all rights since before the faults.
func (w *world) requireAdmitted(err error) {
	for _, refusal := range []error{kerr.TopicAuthorizationFailed, kerr.ClusterAuthorizationFailed, kerr.TransactionalIDAuthorizationFailed} {
		if errors.Is(err, refusal) {
			w.fail(promise.AccessHolds, "a producer gets %v", err)
		}
	}
}
