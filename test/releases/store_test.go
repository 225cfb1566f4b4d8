package releases

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/test/releases/shop"
)

// This file lets a release write the files that stored_test.go opens.

// site is a directory with a node's data and the files of the tools, and a server on it.
type site struct {
	t      *testing.T
	dir    string
	server *testkit.Server
	cl     *kgo.Client
	admin  *kadm.Client
}

// ageless keeps the stored files as they are, however old they get.
var ageless = []string{
	"--set", "log.retention.ms=-1", "--set", "offsets.retention.minutes=2147483647",
	"--set", "group.initial.rebalance.delay.ms=0", "--set", "log.cleaner.backoff.ms=100",
}

func openSite(t *testing.T, program, dir string, settings ...string) *site {
	t.Helper()
	args := slices.Clone(ageless)
	for _, setting := range settings {
		args = append(args, "--set", setting)
	}
	s := &site{t: t, dir: dir, server: testkit.StartServerOf(t, program, filepath.Join(dir, "data"), args...)}
	s.cl = newClient(t, s.server.Bootstrap())
	s.admin = kadm.NewClient(s.cl)
	return s
}

// try runs a command of the server's own binary. The words of the line have no spaces.
func (s *site) try(line string) result {
	s.t.Helper()
	return execute(s.t, s.dir, s.server.Program, append(strings.Fields(line), "-b", s.server.Bootstrap(), "--timeout", "1m")...)
}

// run is like try, for a command that has to end with the given code.
func (s *site) run(code int, line string) string {
	s.t.Helper()
	r := s.try(line)
	if r.code != code {
		s.t.Fatalf("tidemark %s ended with %d, want %d:\n%s%s", line, r.code, code, r.out, r.complaints)
	}
	return r.out
}

func archiveOf(name string) string { return filepath.Join("testdata", name+".tar.gz") }

func unpack(t *testing.T, name string) string {
	t.Helper()
	dir := t.TempDir()
	testkit.Run(t, "tar", "-xzf", archiveOf(name), "-C", dir)
	return dir
}

// pack kills the server first, so whoever opens the directory has to recover it.
func (s *site) pack(name string) {
	s.t.Helper()
	s.server.Kill()
	testkit.Run(s.t, "tar", "--sort=name", "--owner=0", "--group=0", "--numeric-owner", "--sparse", "-czf", archiveOf(name), "-C", s.dir, ".")
}

// groups have names of which 0.1.0 put about half into another partition of __consumer_offsets
// than Kafka and later releases do.
var groups = []string{
	"billing", "shipping", "analytics", "mailer", "inventory", "fraud-detection", "my-group", "user-service",
	"audit", "search", "payments", "reports", "cache", "indexer", "notifications", "etl",
}

var codecs = []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()}

const recordsPerCodec = 20

// sample returns record n of the topic "samples". Its key, value and header are no text.
func sample(n int) *kgo.Record {
	return &kgo.Record{
		Topic: "samples", Key: fmt.Appendf(nil, "\xfe%d", n), Value: bytes.Repeat(fmt.Appendf(nil, "\xff%d", n), 30),
		Headers: []kgo.RecordHeader{{Key: "number", Value: []byte{0x80, byte(n)}}},
	}
}

// isFirst reports whether this is the release without a cleaner, transactions, evidence and changes.
func (r release) isFirst() bool { return r == releases[0] }

func (r release) store(t *testing.T) {
	s := openSite(t, r.binary(t), t.TempDir())
	for _, line := range []string{
		"topic create samples", "topic create trimmed", "topic create transactions", "topic create deleted", "topic delete deleted --yes",
		"topic create table -c cleanup.policy=compact -c segment.ms=1 -c min.cleanable.dirty.ratio=0",
		"topic create grown -p 2 -c max.message.bytes=12345", "topic grow grown --partitions 3",
		"topic create " + shop.Topic, "topic create " + shop.Quarantine,
	} {
		s.run(0, line)
	}
	altered, err := s.admin.AlterBrokerConfigs(patient(t), []kadm.AlterConfig{{Name: "log.cleaner.min.cleanable.ratio", Value: new("0.25")}})
	must(t, errors.Join(err, altered[0].Err))
	s.storeTrimmedAndTable()
	if !r.isFirst() {
		s.awaitCleaner()
	}
	s.server.Restart()

	for i, codec := range codecs {
		var batch []*kgo.Record
		for n := range recordsPerCodec {
			batch = append(batch, sample(i*recordsPerCodec+n))
		}
		must(t, newClient(t, s.server.Bootstrap(), kgo.ProducerBatchCompression(codec)).ProduceSync(patient(t), batch...).FirstErr())
	}
	for i, group := range groups {
		s.commit(group, 40)
		s.commit(group, int64(60+i))
	}
	r.runShop(s)
	confirm := "--yes"
	if r.isFirst() {
		confirm = "--apply"
	}
	s.run(0, "quarantine drop "+shop.Quarantine+" 0:0 0:2 "+confirm)
	if !r.isFirst() {
		s.storeTransactionsAndEvidence()
	}
	s.pack(r.version)
}

func (s *site) storeTransactionsAndEvidence() {
	producer := s.transactionalProducer()
	for _, value := range []string{"committed", "aborted", "committed again"} {
		s.begin(producer, value)
		must(s.t, producer.EndTransaction(patient(s.t), value != "aborted"))
	}
	s.readThrough("transactions", "committed again")
	var effects []byte // the inbox lacks what was quarantined
	for n := range shop.Handled {
		effects = fmt.Appendf(effects, `{"id":%q,"topic":%q,"partition":0,"offset":%d}`+"\n", shop.ID(n), shop.Topic, n)
	}
	must(s.t, os.WriteFile(filepath.Join(s.dir, "effects.ndjson"), effects, 0o644))
	s.takeEvidence("evidence")
	s.run(0, "offsets samples --save position.json")
	s.run(0, "change plan retention grown --set retention.ms=86400000 --why fixture --loss none --dir change")
	s.begin(producer, "open")
}

func (s *site) takeEvidence(dir string) {
	s.t.Helper()
	s.run(0, "evidence take "+dir+" --why fixture --sent sqlite:outbox.db --effects file:effects.ndjson --group "+shop.Group)
}

func (s *site) storeTrimmedAndTable() {
	for n := range 10 {
		s.send("trimmed", "", fmt.Append(nil, n))
		s.send("table", fmt.Sprint("key-", n%4), fmt.Append(nil, n))
	}
	s.send("table", "key-0", nil)
	var below kadm.Offsets
	below.AddOffset("trimmed", 0, 7, -1)
	deleted, err := s.admin.DeleteRecords(patient(s.t), below)
	must(s.t, errors.Join(err, deleted.Error()))
}

func (s *site) awaitCleaner() {
	testkit.Await(s.t, "the cleaner", func(context.Context) error {
		s.send("table", "key-3", []byte("7")) // as it is; only a new record begins a new segment
		if first := s.read("table", 1)[0]; first.Offset == 0 {
			return errors.New("the first record is still there")
		}
		return nil
	})
}

func (s *site) send(topic, key string, value []byte) {
	s.t.Helper()
	must(s.t, s.cl.ProduceSync(patient(s.t), &kgo.Record{Topic: topic, Key: []byte(key), Value: value}).FirstErr())
}

// read returns at least so many records from the start of a topic.
func (s *site) read(topic string, count int) []*kgo.Record {
	s.t.Helper()
	return readUntil(s.t, s.server.Bootstrap(), topic, func(got []*kgo.Record) bool { return len(got) >= count })
}

func readUntil(t *testing.T, bootstrap, topic string, enough func([]*kgo.Record) bool) (records []*kgo.Record) {
	t.Helper()
	cl, ctx := newClient(t, bootstrap, kgo.ConsumeTopics(topic)), patient(t)
	defer cl.Close()
	for !enough(records) {
		if records = append(records, cl.PollFetches(ctx).Records()...); ctx.Err() != nil {
			t.Fatalf("%s has only %d records", topic, len(records))
		}
	}
	return records
}

func (s *site) commit(group string, offset int64) {
	s.t.Helper()
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: "samples", At: offset, LeaderEpoch: -1, Metadata: "of " + group})
	testkit.Await(s.t, "a commit of "+group, func(ctx context.Context) error { return s.admin.CommitAllOffsets(ctx, group, offsets) })
}

func (s *site) transactionalProducer() *kgo.Client {
	return newClient(s.t, s.server.Bootstrap(), kgo.TransactionalID("teller"), kgo.TransactionTimeout(patience))
}

func (s *site) begin(producer *kgo.Client, value string) {
	s.t.Helper()
	testkit.Await(s.t, "a transaction", func(context.Context) error { return producer.BeginTransaction() })
	must(s.t, producer.ProduceSync(patient(s.t), &kgo.Record{Topic: "transactions", Value: []byte(value)}).FirstErr())
}

const shopMain = `package main

import (
	"context"
	"log"
	"os"

	"github.com/tidemark-io/tidemark/test/releases/shop"
)

func main() {
	if err := shop.FirstDay(context.Background(), os.Args[1], os.Args[2]); err != nil {
		log.Fatal(err)
	}
}
`

// runShop compiles today's package shop with the release's library.
func (r release) runShop(s *site) {
	source := r.source(s.t)
	there := filepath.Join(source, "test", "releases", "shop")
	must(s.t, errors.Join(os.RemoveAll(there), os.CopyFS(there, os.DirFS("shop"))))
	must(s.t, os.WriteFile(filepath.Join(source, "firstday.go"), []byte(shopMain), 0o644))
	goTool(s.t, source, "run", "firstday.go", s.server.Bootstrap(), s.dir)
}

// overwritten names the files of an older release on which a newer one has run.
func overwritten(older, newer release) string { return older.version + "-then-" + newer.version }

// committedAgain reports whether a group has committed once more under the newer release.
func committedAgain(group string) bool { return slices.Index(groups, group)%2 == 0 }

// laterOffset is below the earlier commits, so that it cannot win by its size.
const laterOffset = 50

func (r release) storeOver(t *testing.T, older release) {
	s := openSite(t, r.binary(t), unpack(t, older.version))
	for _, group := range groups {
		if committedAgain(group) {
			s.commit(group, laterOffset)
		}
	}
	s.pack(overwritten(older, r))
}
