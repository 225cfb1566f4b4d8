package releases

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/consumer/effect"
	"github.com/tidemark-io/tidemark/consumer/outbox"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/test/releases/shop"
)

func TestStoredFilesOpenWhole(t *testing.T) {
	t.Parallel()
	for _, r := range releases {
		t.Run(r.version, func(t *testing.T) { openWhole(t, r, r.version) })
	}
	both := overwritten(releases[0], releases[1])
	t.Run(both, func(t *testing.T) { openWhole(t, releases[0], both) })
}

// openWhole opens an archive that r has begun.
func openWhole(t *testing.T, r release, archive string) {
	s := openSite(t, testkit.Binary(t), unpack(t, archive))
	s.checkTopics()
	s.checkRecords()
	if !r.isFirst() {
		same(t, "transactions", []string{"committed", "committed again", "committed today"}, s.endOpenTransaction())
		s.checkFilesOfTheTools()
	}
	offsets := map[string]int64{}
	for i, group := range groups {
		if offsets[group] = int64(60 + i); archive != r.version && committedAgain(group) {
			offsets[group] = laterOffset
		}
	}
	s.checkGroups(offsets)
	s.checkQuarantine()
	s.checkShop()

	// What was moved or converted has to last, and must not come back once it is deleted.
	s.commit(groups[1], 99)
	s.run(0, "group delete --yes "+groups[2])
	offsets[groups[1]] = 99
	delete(offsets, groups[2])
	s.server.Kill()
	s.server.Start()
	s.checkGroups(offsets)
}

func same[T any](t *testing.T, what string, want, got T) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Fatalf("%s (-want +got):\n%s", what, diff)
	}
}

// endOpenTransaction lets the stored transactional id commit again, which aborts what it had left open.
// It returns the committed values.
func (s *site) endOpenTransaction() []string {
	producer := s.transactionalProducer()
	s.begin(producer, "committed today")
	must(s.t, producer.EndTransaction(patient(s.t), kgo.TryCommit))
	return values(s.readThrough("transactions", "committed today"))
}

// readThrough returns the records of a topic up to the one with this value.
func (s *site) readThrough(topic, value string) []*kgo.Record {
	return readUntil(s.t, s.server.Bootstrap(), topic, func(got []*kgo.Record) bool {
		return len(got) > 0 && string(got[len(got)-1].Value) == value
	})
}

func (s *site) checkTopics() {
	listed, err := s.admin.ListTopics(patient(s.t))
	must(s.t, err)
	partitions := map[string]int{}
	for name, topic := range listed {
		partitions[name] = len(topic.Partitions)
		file, err := os.ReadFile(filepath.Join(s.dir, "data", name+"-0", "partition.metadata"))
		must(s.t, err)
		if id := strings.NewReplacer("+", "-", "/", "_", "=", "").Replace(topic.ID.String()); !strings.Contains(string(file), id) {
			s.t.Errorf("%s has the id %s, but its directory says %s", name, id, file)
		}
	}
	same(s.t, "partitions", map[string]int{"samples": 1, "trimmed": 1, "transactions": 1, "table": 1, "grown": 3, shop.Topic: 1, shop.Quarantine: 1}, partitions)
	described, err := s.admin.DescribeTopicConfigs(patient(s.t), "grown")
	must(s.t, err)
	settings := map[string]string{}
	for _, c := range described[0].Configs {
		settings[c.Key] = c.MaybeValue()
	}
	same(s.t, "the topic's own setting", "12345", settings["max.message.bytes"])
	same(s.t, "the cluster's setting", "0.25", settings["min.cleanable.dirty.ratio"])
}

func (s *site) checkRecords() {
	for n, got := range s.read("samples", len(codecs)*recordsPerCodec) {
		want := sample(n)
		same(s.t, fmt.Sprint("sample ", n), fmt.Sprint(n, n/recordsPerCodec, want.Key, want.Value, want.Headers),
			fmt.Sprint(got.Offset, got.Attrs.CompressionType(), got.Key, got.Value, got.Headers))
	}
	same(s.t, "trimmed", []string{"7", "8", "9"}, values(s.readThrough("trimmed", "9")))

	s.send("table", "key-4", []byte("today"))
	table := map[string]string{}
	for _, r := range s.readThrough("table", "today") {
		if table[string(r.Key)] = string(r.Value); r.Value == nil {
			delete(table, string(r.Key))
		}
	}
	same(s.t, "table", map[string]string{"key-1": "9", "key-2": "6", "key-3": "7", "key-4": "today"}, table)
}

func values(records []*kgo.Record) (all []string) {
	for _, r := range records {
		all = append(all, string(r.Value))
	}
	return all
}

// checkGroups believes the first answer without an error, as a consumer does.
func (s *site) checkGroups(offsets map[string]int64) {
	for _, group := range groups {
		var fetched kadm.OffsetResponses
		testkit.Await(s.t, "the offsets of "+group, func(ctx context.Context) (err error) {
			fetched, err = s.admin.FetchOffsets(ctx, group)
			return errors.Join(err, fetched.Error())
		})
		want, got := "none", "none"
		if offset, ok := offsets[group]; ok {
			want = fmt.Sprint(offset, " of ", group)
		}
		if o, ok := fetched.Lookup("samples", 0); ok {
			got = fmt.Sprint(o.At, " ", o.Metadata)
		}
		same(s.t, "the commit of "+group, want, got)
	}
	testkit.Await(s.t, "each group to be listed and measured once", func(ctx context.Context) error {
		listed, err := s.admin.ListGroups(ctx)
		got := slices.DeleteFunc(listed.Groups(), func(g string) bool { return !slices.Contains(groups, g) })
		if want := slices.Sorted(maps.Keys(offsets)); !slices.Equal(got, want) {
			return errors.Join(err, fmt.Errorf("the groups are %v, want %v", got, want))
		}
		_, err = scrape(ctx, s.server.Admin)
		return err
	})
}

// checkQuarantine expects the first and the third record to be marked as dropped.
func (s *site) checkQuarantine() {
	var listed struct {
		Records []struct{ Origin struct{ Reason string } }
	}
	must(s.t, json.Unmarshal([]byte(s.run(0, "quarantine list --format json "+shop.Quarantine)), &listed))
	var reasons []string
	for _, r := range listed.Records {
		reasons = append(reasons, r.Origin.Reason)
	}
	same(s.t, "the records that wait", []string{"broken " + shop.ID(9), "broken " + shop.ID(19)}, reasons)
}

// checkShop goes on where the release has stopped. The outbox sends what was left and nothing
// else, the group begins at its commit, and the inbox knows each event and each entity's sequence.
func (s *site) checkShop() {
	ctx, total := patient(s.t), shop.Added+5
	today, err := shop.Open(ctx, s.server.Bootstrap(), s.dir)
	must(s.t, err)
	defer today.Close()
	counts, err := today.Outbox.Counts(ctx)
	must(s.t, err)
	same(s.t, "published and pending rows", []int64{shop.Handled, shop.Added - shop.Handled}, []int64{counts[outbox.Published], counts[outbox.Pending]})
	if err := today.Add(ctx, 0, 1); !errors.Is(err, outbox.ErrDuplicate) {
		s.t.Errorf("adding the first event again: %v", err)
	}
	must(s.t, errors.Join(today.Add(ctx, shop.Added, total), today.Publish(ctx, total)))
	var published []string
	want := map[int]string{}
	for n := range total {
		switch published = append(published, fmt.Sprint(n)); {
		case n < shop.Handled && !shop.Broken(n):
			outcome, err := today.Book(ctx, n, int64(n))
			must(s.t, err)
			same(s.t, "booking "+shop.ID(n)+" again", effect.Duplicate, outcome)
		case n >= shop.Handled && shop.Broken(n):
			want[n] = "quarantined"
		case n >= shop.Handled:
			want[n] = "applied"
		}
	}
	same(s.t, shop.Topic, published, values(s.read(shop.Topic, total))[:total])
	got, err := today.Consume(ctx, total-1)
	must(s.t, err)
	same(s.t, "what became of the events", want, got)
}

// checkFilesOfTheTools shows that the evidence is understood both ways: nothing is lost since it
// was taken, until a topic is deleted.
func (s *site) checkFilesOfTheTools() {
	s.takeEvidence("today")
	s.run(0, "evidence diff evidence today")
	s.run(0, "topic delete trimmed --yes")
	s.takeEvidence("later")
	if out := s.run(2, "evidence diff evidence later"); !strings.Contains(out, "trimmed") {
		s.t.Errorf("the stored evidence does not miss the deleted topic:\n%s", out)
	}
	s.run(0, "offsets samples --from position.json")
	if out := s.run(0, "change status change"); !strings.Contains(out, "retention change for grown") {
		s.t.Errorf("the change is shown as\n%s", out)
	}
}
