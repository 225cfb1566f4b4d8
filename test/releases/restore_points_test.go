package releases

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// From 0.6.0 on, a release also stores the bucket of a cluster whose disks are lost. It has two restore points, of which
// the second builds on the packs of the first.

func (r release) hasRestorePoints() bool { return slices.Index(releases, r) >= 5 }

// notesSecurity reports whether the release's nodes and points record that they were secured.
func (r release) notesSecurity() bool { return slices.Index(releases, r) >= 6 }

func (r release) restorePointsArchive() string { return r.version + "-restore-points" }

// storedPoints is also the number of rounds of records and schemas that they have.
const storedPoints = 2

// storeRestorePoints adds a tiered topic, a mirror and schemas to the release's users and queues, and then transactions
// and commits.
func (r release) storeRestorePoints(t *testing.T) {
	l := newLevel2(t, r.binary(t), unpack(t, r.usersAndQueues()))
	s := l.startNode(r.binary(t))
	for _, line := range []string{
		"cluster upgrade", "topic delete " + tieredTopic + " --yes", "topic create samples", "topic create transactions",
		"config set --cluster backup.enable=true",
	} {
		s.run(0, line)
	}
	l.createTopics(1)
	producer := s.transactionalProducer()
	for point := range storedPoints {
		l.addRound()
		must(t, s.cl.ProduceSync(patient(t), sample(point)).FirstErr())
		s.commit(groups[0], int64(point+1))
		if point > 0 {
			must(t, producer.EndTransaction(patient(t), kgo.TryAbort))
		}
		s.begin(producer, fmt.Sprint("committed ", point))
		must(t, producer.EndTransaction(patient(t), kgo.TryCommit))
		s.begin(producer, "open at the point")
		l.takePoint(r.binary(t))
	}
	l.source.server.Stop()
	s.server.Kill()
	must(t, os.RemoveAll(filepath.Join(l.dir, "data")))
	s.pack(r.restorePointsArchive())
}

// takePoint returns when the bucket has a whole point that was begun after the call.
func (l *level2) takePoint(program string) {
	l.t.Helper()
	testkit.Await(l.t, "a restore point", func(context.Context) error {
		got := execute(l.t, "", program, "backup", "now", "--bootstrap-server", l.bootstrap)
		if got.code != 0 {
			return errors.New(got.out + got.complaints)
		}
		return nil
	})
}

// onlyCluster returns the id of the one cluster that has written to the bucket.
func (l *level2) onlyCluster() string {
	l.t.Helper()
	folders, err := os.ReadDir(filepath.Join(l.dir, "bucket"))
	must(l.t, err)
	same(l.t, "the number of clusters in the bucket", 1, len(folders))
	return folders[0].Name()
}

// restore makes a single node of the newest point of a cluster, in place of the node that the directory had.
func (l *level2) restore(program, cluster string) {
	l.t.Helper()
	data := filepath.Join(l.dir, "data")
	must(l.t, os.RemoveAll(data))
	settings := testkit.WriteFile(l.t, "server.properties", []byte(strings.Join(l.settings(), "\n")))
	got := execute(l.t, l.dir, program, "backup", "restore", "--config", settings, "--data-dir", data, "--yes", "--", cluster)
	if got.code != 0 {
		l.t.Fatalf("backup restore: %+v", got)
	}
}

func TestStoredRestorePointsRestoreWhole(t *testing.T) {
	t.Parallel()
	for _, r := range releases {
		if !r.hasRestorePoints() {
			continue
		}
		t.Run(r.version, func(t *testing.T) {
			today := testkit.Binary(t)
			l := newLevel2(t, today, unpack(t, r.restorePointsArchive()))
			l.rounds = storedPoints
			l.restore(today, l.onlyCluster())
			// The cluster was open, but has a user and ACLs. Only a point that says so may start open unasked.
			check := execute(t, l.dir, today, "server", "--check", "--data-dir", "data", "--listen", "127.0.0.1:0", "--admin", "none")
			same(t, "the node refuses to start open", !r.notesSecurity(), strings.Contains(check.out+check.complaints, "security.allow.open"))
			s := l.startNode(today, fmt.Sprint("security.allow.open=", !r.notesSecurity()))
			l.check()
			same(t, "transactions", []string{"committed 0", "committed 1", "committed today"}, s.endOpenTransaction())
			s.checkGroups(map[string]int64{groups[0]: storedPoints})
			s.checkQueue()
			s.server.Stop()
			l.startNode(today, slices.Concat(withAuthorizer, withLogins)...).checkUser()
		})
	}
}
