package cluster

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// securitySteps are the steps of a secured cluster. Each returns as soon as its last change is
// acknowledged, so that a kill may hit a node that has not applied it yet.
var securitySteps = []step{
	{"add and delete users", 1, addAndDeleteUsers},
	{"change a password", 1, changePassword},
	{"grant and revoke", 1, grantAndRevoke},
	{"create and expire tokens", 1, replaceToken},
	{"renew certificates", 1, renewCertificates},
}

// guardedTopics do not exist. A node tells that only to users who may describe them.
var guardedTopics = []string{"guarded-a", "guarded-b", "guarded-c"}

// maxRevoked is how many of the newest revoked secrets are tried again in each check.
const maxRevoked = 4

// access is the model of who may get in, and see what.
type access struct {
	users   []*secret
	token   *secret // of loadUser
	revoked []*secret
	grants  map[grant]bool
	serials map[*node]*big.Int // of the renewed certificates
	secrets int
	// behind are the processes that ran when a change was acknowledged, and have not shown it yet.
	// Any other process must never give an old answer.
	behind map[int]bool
}

// secret is a password of a user, or a delegation token.
type secret struct {
	user, password string
	token          *kadm.DelegationToken
}

type grant struct{ user, topic string }

func (s *secret) String() string {
	if s.token != nil {
		return "the token " + s.token.TokenID
	}
	return s.user + " with " + s.password
}

func (s *secret) mechanism() sasl.Mechanism {
	if s.token != nil {
		return scram.Auth{User: s.token.TokenID, Pass: base64.StdEncoding.EncodeToString(s.token.HMAC), IsToken: true}.AsSha512Mechanism()
	}
	return scram.Auth{User: s.user, Pass: s.password}.AsSha512Mechanism()
}

// beginAccess makes something that the first steps can take away.
func (o *operator) beginAccess() {
	if *open {
		return
	}
	o.access = access{grants: map[grant]bool{}, serials: map[*node]*big.Int{}, behind: map[int]bool{}}
	for range 2 {
		o.addUser()
	}
	o.createToken()
	for _, s := range append(o.access.users, o.access.token) {
		o.setGrant(grant{s.user, guardedTopics[0]}, true)
	}
}

// change repeats a change until it is acknowledged.
func (o *operator) change(what string, try func(context.Context) error) {
	o.t.Helper()
	o.tell("%s", what)
	o.await(what, try)
	for _, n := range o.nodes {
		o.access.behind[n.Pid()] = true
	}
}

func (o *operator) revoke(s *secret) {
	all := append(o.access.revoked, s)
	o.access.revoked = all[max(0, len(all)-maxRevoked):]
}

func (o *operator) setPassword(user string) *secret {
	o.access.secrets++
	s := &secret{user: user, password: fmt.Sprint("password-", o.access.secrets)}
	o.change(fmt.Sprint("let in ", s), func(ctx context.Context) error {
		done, err := o.admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: user, Mechanism: kadm.ScramSha512, Iterations: 4096, Password: s.password}})
		return cmp.Or(err, done.Error())
	})
	return s
}

func (o *operator) addUser() {
	o.access.users = append(o.access.users, o.setPassword(fmt.Sprint("user-", o.access.secrets)))
}

func addAndDeleteUsers(o *operator) *node {
	i := o.random.IntN(len(o.access.users))
	gone := o.access.users[i]
	o.addUser()
	o.access.users = slices.Delete(o.access.users, i, i+1)
	o.revoke(gone)
	o.change("delete the user "+gone.user, func(ctx context.Context) error {
		done, err := o.admin.AlterUserSCRAMs(ctx, []kadm.DeleteSCRAM{{User: gone.user, Mechanism: kadm.ScramSha512}}, nil)
		return unless(cmp.Or(err, done.Error()), kerr.ResourceNotFound)
	})
	return o.anyNode()
}

// unless passes over the error that follows when an attempt has timed out, and succeeded.
func unless(err, alreadyDone error) error {
	if errors.Is(err, alreadyDone) {
		return nil
	}
	return err
}

func changePassword(o *operator) *node {
	i := o.random.IntN(len(o.access.users))
	o.revoke(o.access.users[i])
	o.access.users[i] = o.setPassword(o.access.users[i].user)
	return o.anyNode()
}

// grantAndRevoke turns all rights of a user round.
func grantAndRevoke(o *operator) *node {
	user := pick(o.random, append(slices.Clone(o.access.users), o.access.token)...).user
	for _, i := range o.random.Perm(len(guardedTopics)) {
		g := grant{user, guardedTopics[i]}
		o.setGrant(g, !o.access.grants[g])
	}
	return o.anyNode()
}

func (o *operator) setGrant(g grant, allowed bool) {
	o.access.grants[g] = allowed
	acl := kadm.NewACLs().Allow("User:" + g.user).AllowHosts("*").Topics(g.topic).ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpDescribe)
	o.change(fmt.Sprintf("%s may describe %s: %v", g.user, g.topic, allowed), func(ctx context.Context) error {
		if allowed {
			created, err := o.admin.CreateACLs(ctx, acl)
			if err != nil {
				return err
			}
			return created[0].Err
		}
		deleted, err := o.admin.DeleteACLs(ctx, acl)
		if err != nil {
			return err
		}
		return deleted[0].Err
	})
}

func (o *operator) createToken() {
	owner := o.clientOf(loadUser)
	defer owner.Close()
	o.change("create a token", func(ctx context.Context) error {
		token, err := kadm.NewClient(owner).CreateDelegationToken(ctx, kadm.CreateDelegationToken{})
		o.access.token = &secret{user: loadUser, token: &token}
		return err
	})
}

func replaceToken(o *operator) *node {
	old := o.access.token
	o.createToken()
	o.revoke(old)
	owner := o.clientOf(loadUser)
	defer owner.Close()
	o.change(fmt.Sprint("expire ", old), func(ctx context.Context) error {
		_, err := kadm.NewClient(owner).ExpireDelegationToken(ctx, old.token.HMAC, -time.Millisecond)
		return unless(err, kerr.DelegationTokenNotFound)
	})
	return o.anyNode()
}

// renewCertificates replaces the files of running nodes, as a certificate manager does.
func renewCertificates(o *operator) *node {
	for _, n := range o.nodes {
		o.change(fmt.Sprint("renew the certificate of node ", n.id), func(context.Context) error {
			issued, err := n.Node.Renew()
			if err == nil {
				o.access.serials[n] = issued.Cert.SerialNumber
			}
			return err
		})
	}
	return o.anyNode()
}

// errOldAnswer marks a definite answer that contradicts the model, unlike a failure to get one.
var errOldAnswer = errors.New("it contradicts what was acknowledged")

// checkAccess tries all secrets on every node. A node that has started since the last change may
// let a client wait, but must not answer from what it knew before.
func (o *operator) checkAccess() {
	o.t.Helper()
	if *open {
		return
	}
	for _, n := range o.nodes {
		o.await(fmt.Sprintf("the users, ACLs and certificate of node %d", n.id), func(ctx context.Context) error {
			err := o.compareCertificate(ctx, n)
			for _, s := range slices.Concat(o.access.revoked, o.access.users, []*secret{o.access.token}) {
				if err == nil {
					err = o.compareSecret(ctx, n, s)
				}
			}
			if errors.Is(err, errOldAnswer) && !o.access.behind[n.Pid()] {
				o.t.Fatalf("node %d: %v", n.id, err)
			}
			return err
		})
		delete(o.access.behind, n.Pid())
	}
}

func (o *operator) compareCertificate(ctx context.Context, n *node) error {
	want := o.access.serials[n]
	if want == nil {
		return nil
	}
	listeners := []string{n.Node.FirstListener().Name, rig.InternalListener}
	if n.Node.Is(rig.Controller) {
		listeners = append(listeners, rig.ControllerListener)
	}
	for _, listener := range listeners {
		conn, err := o.kit.LoginAt(listener, testkit.Superuser).Dial(ctx, n.Node.Addr(listener))
		if err != nil {
			return err
		}
		got := conn.(*tls.Conn).ConnectionState().PeerCertificates[0].SerialNumber
		conn.Close()
		if got.Cmp(want) != 0 {
			return fmt.Errorf("%s shows the certificate %x, want %x: %w", listener, got, want, errOldAnswer)
		}
	}
	return nil
}

// compareSecret logs in to a node, and asks it for the guarded topics.
func (o *operator) compareSecret(ctx context.Context, n *node, s *secret) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(n.Bootstrap()), kgo.DialTLSConfig(o.kit.Login(s.user).TLS), kgo.SASL(s.mechanism()))
	o.must(err)
	defer cl.Close()
	req := kmsg.NewPtrMetadataRequest()
	for _, topic := range guardedTopics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	resp, err := req.RequestWith(ctx, cl.SeedBrokers()[0])
	refused := errors.Is(err, kerr.SaslAuthenticationFailed)
	switch {
	case err != nil && !refused:
		return err
	case refused != slices.Contains(o.access.revoked, s):
		return fmt.Errorf("the login of %v ends with %v: %w", s, err, errOldAnswer)
	case refused:
		return nil
	case len(resp.Topics) != len(guardedTopics):
		return fmt.Errorf("%v gets %+v", s, resp.Topics)
	}
	for _, t := range resp.Topics {
		want := kerr.TopicAuthorizationFailed
		if o.access.grants[grant{s.user, *t.Topic}] {
			want = kerr.UnknownTopicOrPartition
		}
		if t.ErrorCode != want.Code {
			return fmt.Errorf("%v gets %v for %s: %w", s, kerr.ErrorForCode(t.ErrorCode), *t.Topic, errOldAnswer)
		}
	}
	return nil
}
