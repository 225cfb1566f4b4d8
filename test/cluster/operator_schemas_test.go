package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

const (
	schemasTopic = "_schemas"
	// schemasPerNode is how many schemas one step registers through each node at least.
	schemasPerNode = 8
)

// registryModel has what the schema registry has confirmed. Each schema is new and has a subject of its own, so each
// must get an id that no other has ever had.
type registryModel struct {
	clients []*sr.Client // by node; nil before the first step

	sync.Mutex
	made    int
	schemas map[int]*schemaModel // by id
}

type schemaModel struct {
	subject, text string
	fate          schemaFate
}

// schemaFate is how far the deletion of a schema has come.
type schemaFate int

const (
	registered schemaFate = iota
	softDeleted
	beingDeleted // it may be in any state
	deletedForGood
)

// registerAndDeleteSchemas lets all nodes change the registry at once, while some are killed and the cleaner runs.
func registerAndDeleteSchemas(o *operator) *node {
	m := &o.registry
	if m.clients == nil {
		o.beginRegistry()
	}
	ctx, struck := context.WithCancel(context.Background())
	var workers sync.WaitGroup
	defer workers.Wait()
	defer struck()
	for i := range o.nodes {
		workers.Go(func() {
			giveUp := time.Now().Add(2 * patience)
			for done := 0; (ctx.Err() == nil || done < schemasPerNode) && !o.t.Failed(); {
				if err := o.changeSchemas(i); err == nil {
					done++
				} else if time.Now().After(giveUp) {
					o.t.Errorf("the registry of node %d takes no change: %v", o.nodes[i].id, err)
				}
				time.Sleep(20 * time.Millisecond) // only to keep the load small
			}
		})
	}
	o.linger()
	o.strike(o.nodes[o.placement[schemasTopic][0][0]-1])
	return o.anyNode()
}

// beginRegistry has the topic made, and lets it be cleaned so often that a node soon misses a tombstone.
func (o *operator) beginRegistry() {
	m := &o.registry
	m.schemas = map[int]*schemaModel{}
	for _, n := range o.nodes {
		transport := &http.Transport{TLSClientConfig: o.kit.Login(testkit.Superuser).TLS}
		o.t.Cleanup(transport.CloseIdleConnections)
		cl, err := sr.NewClient(sr.URLs(n.Node.RegistryURL()), sr.BasicAuth(testkit.Superuser, testkit.PasswordOf(testkit.Superuser)),
			sr.HTTPClient(&http.Client{Transport: transport, Timeout: 20 * time.Second}))
		o.must(err)
		m.clients = append(m.clients, cl)
	}
	o.await("the first schema", func(context.Context) error { return o.changeSchemas(0) })
	o.alter(schemasTopic, "segment.ms", "1000")
	o.alter(schemasTopic, "min.cleanable.dirty.ratio", "0")
	o.alter(schemasTopic, "delete.retention.ms", "2000")
	o.placement[schemasTopic] = [][]int32{o.anyReplicas(3)}
	o.assign()
	o.awaitPlacement(o.nodes...)
}

// changeSchemas registers a schema through a node, and asks the next node for it at once. It deletes two of three
// schemas again, and one of those permanently, which often has the highest id.
func (o *operator) changeSchemas(node int) error {
	m := &o.registry
	ctx, cl := context.Background(), m.clients[node]
	m.Lock()
	m.made++
	serial := m.made
	m.Unlock()
	s := &schemaModel{subject: fmt.Sprint("subject-", serial), text: fmt.Sprintf(`{"type":"fixed","name":"F","size":%d}`, serial)}
	id, err := cl.RegisterSchema(ctx, s.subject, sr.Schema{Schema: s.text}, -1, -1)
	if err != nil {
		return o.onlyUnavailable(err)
	}
	m.Lock()
	if other := m.schemas[id]; other != nil {
		o.t.Errorf("id %d is given twice: to %s and to %s", id, other.subject, s.subject)
	}
	m.schemas[id] = s
	m.Unlock()
	if text, err := m.clients[(node+1)%len(m.clients)].SchemaTextByID(ctx, id); o.onlyUnavailable(err) == nil && text != s.text {
		o.t.Errorf("id %d has two schemas: %s and %s", id, s.text, text)
	}
	for i, how := range []sr.DeleteHow{sr.SoftDelete, sr.HardDelete}[:serial%3] {
		s.fate = beingDeleted // read only when all workers have ended
		if _, err := cl.DeleteSubject(ctx, s.subject, how); err != nil {
			return o.onlyUnavailable(err)
		}
		s.fate = []schemaFate{softDeleted, deletedForGood}[i]
	}
	return nil
}

// onlyUnavailable returns err, and fails the test if it is a final answer. A node may be down or say 503.
func (o *operator) onlyUnavailable(err error) error {
	if refusal, ok := errors.AsType[*sr.ResponseError](err); ok && refusal.StatusCode != http.StatusServiceUnavailable {
		o.t.Errorf("%s %s gets %d: %v", refusal.Method, refusal.URL, refusal.StatusCode, err)
	}
	return err
}

// checkSchemas compares the registry of each node with the model. The first answer of a node counts.
func (o *operator) checkSchemas() {
	o.t.Helper()
	m := &o.registry
	for i, cl := range m.clients {
		got := map[int]sr.SubjectSchema{}
		var live []string
		o.await(fmt.Sprint("the registry of node ", o.nodes[i].id), func(ctx context.Context) error {
			all, err := cl.AllSchemas(sr.WithParams(ctx, sr.ShowDeleted))
			for _, s := range all {
				if other, ok := got[s.ID]; ok && other.Subject != s.Subject {
					o.t.Errorf("id %d has two schemas on node %d: %+v and %+v", s.ID, o.nodes[i].id, other, s)
				}
				got[s.ID] = s
			}
			if err == nil {
				live, err = cl.Subjects(ctx)
			}
			return o.onlyUnavailable(err)
		})
		for _, id := range slices.Sorted(maps.Keys(m.schemas)) {
			want := m.schemas[id]
			s, has := got[id]
			_, isLive := slices.BinarySearch(live, want.subject)
			wrongFate := has == (want.fate == deletedForGood) || isLive != (want.fate == registered)
			if has && s.Schema.Schema != want.text || wrongFate && want.fate != beingDeleted {
				o.t.Fatalf("node %d has id %d as %+v (live: %t), want %+v", o.nodes[i].id, id, s, isLive, *want)
			}
		}
	}
}
