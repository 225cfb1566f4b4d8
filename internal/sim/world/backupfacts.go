package world

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
)

// fact is something other than a record that a restore must bring back. Each has a name of its own and never changes, so
// it does not matter when its request arrives.
type fact struct {
	kind *factKind
	name string
	// partition is that of a commit or a share group, and offset is what was committed there when the fact was sent.
	partition *partition
	offset    int64
	// schemaID is 0 until a schema is confirmed.
	schemaID    int
	isConfirmed bool
}

type factKind struct {
	name string
	make func(context.Context, *clerk, *fact) error
	// find returns an error if it gets no answer, or finds something else under the name. It is nil for a part of the
	// metadata, which is compared as a whole.
	find func(context.Context, *clerk, *fact) (bool, error)
}

var (
	schemaFact = &factKind{"schema", makeSchema, findSchema}
	factKinds  = []*factKind{
		{"commit", makeCommit, findCommit}, {"share group", makeShareGroup, findShareGroup}, schemaFact,
		{"user", makeUser, nil}, {"quota", makeQuota, nil},
	}
)

func (f *fact) String() string { return "the " + f.kind.name + " " + f.name }

// clerk has the clients with which facts are made and found.
type clerk struct {
	*world
	kafka    *kgo.Client
	registry *sr.Client
}

func (w *world) newClerk() *clerk {
	var urls []string
	for _, n := range w.nodes {
		urls = append(urls, "http://"+n.address(registryPort))
	}
	options := []sr.ClientOpt{sr.URLs(urls...), sr.HTTPClient(&http.Client{Transport: &http.Transport{}})}
	if w.security != nil {
		options = append(options, sr.BasicAuth(superUser, passwordOf(superUser)))
	}
	registry, err := sr.NewClient(options...)
	w.must(err)
	return &clerk{world: w, kafka: w.client(), registry: registry}
}

// makeFacts sends some of them right at the instant of a point.
func (b *backups) makeFacts() {
	c := b.newClerk()
	for !b.isOver {
		f := &fact{kind: pick(b.world, factKinds...), name: fmt.Sprintf("fact-%d-%d", b.generation, len(b.facts)), partition: b.topics[0].partitions[0]}
		f.offset = f.partition.committed
		b.facts = append(b.facts, f)
		b.try(func(ctx context.Context) error {
			err := f.kind.make(ctx, c, f)
			f.isConfirmed = err == nil
			b.tell("%v is confirmed: %v", f, f.isConfirmed)
			return err
		})
		select {
		case <-b.nextInstant:
		case <-time.After(b.UpTo(2 * pointsEvery)):
		}
	}
}

// request returns the first error code of an answer as its error.
func (c *clerk) request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	answer, err := c.kafka.Request(ctx, request)
	if err != nil {
		return nil, err
	}
	code, _ := summaryOf(answer)
	return answer, kerr.ErrorForCode(code)
}

func makeCommit(ctx context.Context, c *clerk, f *fact) error {
	_, err := c.request(ctx, commitRequest(f.name, "", -1, f.partition, f.offset))
	return err
}

func findCommit(ctx context.Context, c *clerk, f *fact) (bool, error) {
	offset, err := c.committedOffset(ctx, f.name)
	if err != nil {
		return false, err
	}
	return f.hasOffset(offset)
}

// hasOffset takes -1 for none.
func (f *fact) hasOffset(offset int64) (bool, error) {
	if offset >= 0 && offset != f.offset && !f.partition.maySetGroupsBack {
		return true, fmt.Errorf("%v has the offset %d, and not %d", f, offset, f.offset)
	}
	return offset >= 0, nil
}

func makeShareGroup(ctx context.Context, c *clerk, f *fact) error {
	_, err := c.request(ctx, &kmsg.AlterShareGroupOffsetsRequest{GroupID: f.name, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{
		Topic: f.partition.Topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: f.offset}},
	}}})
	return err
}

func findShareGroup(ctx context.Context, c *clerk, f *fact) (bool, error) {
	answer, err := c.request(ctx, &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{
		GroupID: f.name, Topics: []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: f.partition.Topic, Partitions: []int32{0}}},
	}}})
	if errors.Is(err, kerr.GroupIDNotFound) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return f.hasOffset(answer.(*kmsg.DescribeShareGroupOffsetsResponse).Groups[0].Topics[0].Partitions[0].StartOffset)
}

func (f *fact) schema() string {
	return fmt.Sprintf(`{"type":"enum","name":"E","doc":%q,"symbols":["A"]}`, f.name)
}

func makeSchema(ctx context.Context, c *clerk, f *fact) error {
	id, err := c.registry.RegisterSchema(ctx, f.name, sr.Schema{Schema: f.schema()}, -1, -1)
	if err == nil {
		f.schemaID = id
	}
	return err
}

func findSchema(ctx context.Context, c *clerk, f *fact) (bool, error) {
	found, err := c.registry.LookupSchema(ctx, f.name, sr.Schema{Schema: f.schema()})
	if refusal, ok := errors.AsType[*sr.ResponseError](err); ok && refusal.StatusCode == http.StatusNotFound {
		return false, nil
	}
	if err == nil && f.schemaID != 0 && found.ID != f.schemaID {
		err = fmt.Errorf("%v has the id %d, and not %d", f, found.ID, f.schemaID)
	}
	return true, err
}

// makeUser gives a salted password that nobody can log in with, because a real one costs time.
func makeUser(ctx context.Context, c *clerk, f *fact) error {
	_, err := c.request(ctx, &kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{
		Name: f.name, Mechanism: int8(kadm.ScramSha256), Iterations: 4096, Salt: []byte(f.name), SaltedPassword: make([]byte, 32),
	}}})
	return err
}

// factQuota is one that no other step sets.
const factQuota = "request_percentage"

func makeQuota(ctx context.Context, c *clerk, f *fact) error {
	_, err := c.request(ctx, &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "client-id", Name: &f.name}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: factQuota, Value: 50}},
	}}})
	return err
}

// throttlesClients reports whether some metadata has the quota of throttleClients.
func throttlesClients(im *image.Image) bool {
	return slices.ContainsFunc(slices.Collect(im.ClientQuotas.All()), func(q *image.ClientQuota) bool { return q.Values[factQuota] == 0 })
}
