package users

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// TestUsers shares one cluster, whose broker has to forward to a controller in another process.
func TestUsers(t *testing.T) {
	testkit.OnEach(t, func(t *testing.T, system rig.System) {
		c := testkit.Start(t, rig.Spec{
			System: system, Nodes: rig.WithRoles(rig.Controller, rig.Broker), Security: &rig.Security{Users: []string{"ann", "bob", "cy"}},
			Settings: []string{"delegation.token.secret.key=key", "delegation.token.expiry.check.interval.ms=200"},
		})
		for _, test := range []struct {
			name string
			run  func(*testing.T, *testkit.Cluster)
		}{
			{"a password is described without its keys", testDescribe},
			{"a token has its owner's rights until it is expired", testTokenLife},
			{"a token for another user needs a permission", testTokenOfAnother},
			{"the controller removes expired tokens", testSweep},
			{"a quota slows only its user", testUserQuota},
			{"changes of topics are refused or delayed", testMutationRate},
			{"an address that connects too often is turned away", testAddressRate},
		} {
			t.Run(test.name, func(t *testing.T) { test.run(t, c) })
		}
	})
}

func testDescribe(t *testing.T, c *testkit.Cluster) {
	c.AddUser("dee")
	got, err := c.Admin().DescribeUserSCRAMs(t.Context(), "dee", "nobody")
	if err != nil || len(got["dee"].CredInfos) != 2 || !errors.Is(got["nobody"].Err, kerr.ResourceNotFound) {
		t.Errorf("described %+v, %v", got, err)
	}
}

func admin(c *testkit.Cluster, user string) *kadm.Client { return kadm.NewClient(c.Client(user)) }

// withToken returns a client that logs in with a token.
func withToken(t *testing.T, c *testkit.Cluster, token kadm.DelegationToken) *kadm.Client {
	auth := scram.Auth{User: token.TokenID, Pass: base64.StdEncoding.EncodeToString(token.HMAC), IsToken: true}
	login := c.Login("ann")
	return kadm.NewClient(testkit.NewClient(t, kgo.SeedBrokers(login.Addrs...), kgo.DialTLSConfig(login.TLS),
		kgo.SASL(auth.AsSha256Mechanism()), kgo.RequestRetries(0)))
}

// visible returns the ids of the tokens that a user may see.
func visible(ctx context.Context, c *testkit.Cluster, user string) (ids []string) {
	all, _ := admin(c, user).DescribeDelegationTokens(ctx)
	for _, token := range all {
		ids = append(ids, token.TokenID)
	}
	return ids
}

func testTokenLife(t *testing.T, c *testkit.Cluster) {
	ctx := t.Context()
	c.CreateTopic("of-ann", 1)
	c.CreateTopic("of-others", 1)
	c.Allow("ann", kmsg.ACLResourceTypeTopic, "of-ann", kadm.OpDescribe)
	token, err := admin(c, "ann").CreateDelegationToken(ctx, kadm.CreateDelegationToken{Renewers: []kadm.Principal{{Type: "User", Name: "bob"}}})
	if err != nil {
		t.Fatal(err)
	}
	testkit.Await(t, "the token's login", func(ctx context.Context) error {
		topics, err := withToken(t, c, token).ListTopics(ctx)
		if diff := cmp.Diff([]string{"of-ann"}, topics.Names()); err != nil || diff != "" {
			return fmt.Errorf("%v %s", err, diff)
		}
		return nil
	})
	if _, err := withToken(t, c, token).CreateDelegationToken(ctx, kadm.CreateDelegationToken{}); !errors.Is(err, kerr.DelegationTokenRequestNotAllowed) {
		t.Errorf("a token asks for another: %v", err)
	}
	if bob, cy := visible(ctx, c, "bob"), visible(ctx, c, "cy"); !slices.Contains(bob, token.TokenID) || len(cy) > 0 {
		t.Errorf("the renewer sees %v, and a stranger %v", bob, cy)
	}
	if _, err := admin(c, "cy").RenewDelegationToken(ctx, token.HMAC, time.Hour); !errors.Is(err, kerr.DelegationTokenOwnerMismatch) {
		t.Errorf("a stranger renews: %v", err)
	}
	if expiry, err := admin(c, "bob").RenewDelegationToken(ctx, token.HMAC, time.Hour); err != nil || !expiry.Before(token.ExpiryTimestamp) {
		t.Errorf("the renewer shortens the token to an hour: %v, %v", expiry, err)
	}
	if _, err := admin(c, "ann").ExpireDelegationToken(ctx, token.HMAC, -time.Millisecond); err != nil {
		t.Fatal(err)
	}
	testkit.Until(t, "the token is refused", func() bool {
		_, err := withToken(t, c, token).ListTopics(ctx)
		return errors.Is(err, kerr.SaslAuthenticationFailed)
	})
}

func testTokenOfAnother(t *testing.T, c *testkit.Cluster) {
	ask := kadm.CreateDelegationToken{Owner: &kadm.Principal{Type: "User", Name: "cy"}}
	if _, err := admin(c, "bob").CreateDelegationToken(t.Context(), ask); !errors.Is(err, kerr.DelegationTokenAuthorizationFailed) {
		t.Fatalf("without the permission: %v", err)
	}
	c.Allow("bob", kmsg.ACLResourceTypeUser, "User:cy", kmsg.ACLOperationCreateTokens)
	token, err := admin(c, "bob").CreateDelegationToken(t.Context(), ask)
	if err != nil || token.Owner.Name != "cy" || token.TokenRequesterPrincipal.Name != "bob" {
		t.Errorf("with it: %+v, %v", token, err)
	}
}

func testSweep(t *testing.T, c *testkit.Cluster) {
	token, err := admin(c, "ann").CreateDelegationToken(t.Context(), kadm.CreateDelegationToken{MaxLifetime: time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	testkit.Until(t, "the token is gone", func() bool {
		_, err := admin(c, "ann").RenewDelegationToken(t.Context(), token.HMAC, time.Hour)
		return errors.Is(err, kerr.DelegationTokenNotFound)
	})
}

func setQuota(t *testing.T, c *testkit.Cluster, kind, name, key string, value float64) {
	t.Helper()
	results, err := c.Admin().AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: kind, Name: &name}}, Ops: []kadm.AlterClientQuotaOp{{Key: key, Value: value}},
	}})
	if err != nil || results[0].Err != nil {
		t.Fatalf("set %s: %v, %+v", key, err, results)
	}
}

// once sends a request on a connection of its own, so that no pause holds up the next.
func once[R kmsg.Response](t *testing.T, c *testkit.Cluster, user string, req kmsg.Request, into R) R {
	login := c.Login(user)
	return testkit.Do(testkit.DialAs(t, login.Addrs[0], login), req, into)
}

func testUserQuota(t *testing.T, c *testkit.Cluster) {
	setQuota(t, c, "user", "ann", "producer_byte_rate", 10)
	pauseOf := func(user string) int32 { // a refused request counts too
		part := kmsg.ProduceRequestTopicPartition{Records: testkit.OddBatches(t, 1)[0].Bytes}
		req := &kmsg.ProduceRequest{Version: 9, Acks: 1, TimeoutMillis: 1000, Topics: []kmsg.ProduceRequestTopic{{Topic: "none", Partitions: []kmsg.ProduceRequestTopicPartition{part}}}}
		return once(t, c, user, req, &kmsg.ProduceResponse{}).ThrottleMillis
	}
	testkit.Until(t, "ann has to pause", func() bool { return pauseOf("ann") > 0 })
	if ms := pauseOf("bob"); ms > 0 {
		t.Errorf("bob, with the same client id, has to pause for %d ms", ms)
	}
}

func testMutationRate(t *testing.T, c *testkit.Cluster) {
	for _, user := range []string{"bob", "cy"} {
		c.Allow(user, kmsg.ACLResourceTypeTopic, "made-*", kadm.OpAll)
	}
	setQuota(t, c, "user", "bob", "controller_mutation_rate", 0.001)
	made := 0
	create := func(user string, version int16) (pauseMs int32, err error) {
		made++
		topic := kmsg.CreateTopicsRequestTopic{Topic: fmt.Sprint("made-", made), NumPartitions: 1, ReplicationFactor: 1}
		resp := once(t, c, user, &kmsg.CreateTopicsRequest{Version: version, TimeoutMillis: 30_000, Topics: []kmsg.CreateTopicsRequestTopic{topic}}, &kmsg.CreateTopicsResponse{})
		return resp.ThrottleMillis, kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	}
	testkit.Until(t, "bob is refused, and told for how long", func() bool {
		ms, err := create("bob", 6)
		return errors.Is(err, kerr.ThrottlingQuotaExceeded) && ms > 0
	})
	if ms, err := create("bob", 5); err != nil || ms == 0 {
		t.Errorf("a version that does not know the error: %v, a pause of %d ms", err, ms)
	}
	if ms, err := create("cy", 6); err != nil || ms > 0 {
		t.Errorf("another user: %v, a pause of %d ms", err, ms)
	}
	grow := &kmsg.CreatePartitionsRequest{Version: 3, TimeoutMillis: 30_000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "made-1", Count: 2}}}
	if code := once(t, c, "bob", grow, &kmsg.CreatePartitionsResponse{}).Topics[0].ErrorCode; code != kerr.ThrottlingQuotaExceeded.Code {
		t.Errorf("CreatePartitions: %v", kerr.ErrorForCode(code))
	}
	remove := &kmsg.DeleteTopicsRequest{Version: 5, TimeoutMillis: 30_000, TopicNames: []string{"made-1"}}
	if code := once(t, c, "bob", remove, &kmsg.DeleteTopicsResponse{}).Topics[0].ErrorCode; code != kerr.ThrottlingQuotaExceeded.Code {
		t.Errorf("DeleteTopics: %v", kerr.ErrorForCode(code))
	}
}

func testAddressRate(t *testing.T, c *testkit.Cluster) {
	setQuota(t, c, "ip", "127.0.0.9", "connection_creation_rate", 1)
	login := c.Login("ann")
	handshake := func(from string) error {
		d := tls.Dialer{NetDialer: &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}, Config: login.TLS}
		conn, err := d.DialContext(t.Context(), "tcp", login.Addrs[0])
		if err == nil {
			conn.Close()
		}
		return err
	}
	if err := handshake("127.0.0.9"); err != nil {
		t.Fatalf("the first connection: %v", err)
	}
	testkit.Until(t, "the address is turned away", func() bool { return handshake("127.0.0.9") != nil })
	if err := handshake("127.0.0.8"); err != nil {
		t.Errorf("another address: %v", err)
	}
}
