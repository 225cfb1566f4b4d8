package quorum

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// kafkaDirectory loads a metadata log directory that Apache Kafka wrote.
func kafkaDirectory(t *testing.T, from string) vfs.FS {
	t.Helper()
	fsys := vfs.NewMem()
	dir := filepath.Join(testDir, logDirName)
	if err := fsys.MkdirAll(dir); err != nil {
		t.Fatal(err)
	}
	entries, err := os.ReadDir(filepath.Join("testdata", from))
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		data, err := os.ReadFile(filepath.Join("testdata", from, e.Name()))
		if err != nil {
			t.Fatal(err)
		}
		to := filepath.Join(dir, e.Name())
		if e.Name() == bootstrapFile {
			to = filepath.Join(testDir, e.Name())
		}
		f, err := fsys.Create(to)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.WriteAt(data, 0); err != nil {
			t.Fatal(err)
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
	}
	return fsys
}

func kafkaOptions(t *testing.T, fsys vfs.FS) Options {
	t.Helper()
	id, err := types.ParseUUID("peerpeerpeerpeerpeer1A")
	if err != nil {
		t.Fatal(err)
	}
	o := testOptions(fsys)
	o.DirectoryID, o.Endpoints = id, nil
	return o
}

// TestOpensWhatKafkaWrote continues a log written by Kafka, with and without a snapshot,
// and opens it once more.
func TestOpensWhatKafkaWrote(t *testing.T) {
	cases := []struct {
		directory string
		topics    []string
		snapshot  SnapshotID
	}{
		{"kafka-4.3.1", []string{"later", "golden"}, SnapshotID{27, 1}},
		{"kafka-4.3.1-log-only", []string{"golden", "gone"}, SnapshotID{}},
	}
	for _, c := range cases {
		t.Run(c.directory, func(t *testing.T) {
			fsys := kafkaDirectory(t, c.directory)
			n, l := start(t, kafkaOptions(t, fsys))
			if l.snapshot != c.snapshot || len(l.gaps) > 0 {
				t.Errorf("snapshot %v, gaps %v", l.snapshot, l.gaps)
			}
			if got := l.topicNames(); !slices.Equal(got, c.topics) {
				t.Errorf("topics %v, want %v", got, c.topics)
			}
			if lead := l.leads[len(l.leads)-1]; lead.Epoch != 2 {
				t.Errorf("epoch %d after Kafka's 1", lead.Epoch)
			}
			base := mustPropose(t, n, "ours")
			l.await(t, "commit", func() bool { return l.next == base+1 })
			mustClose(t, n)
			n, l = start(t, kafkaOptions(t, fsys))
			if !slices.Contains(l.topicNames(), "ours") {
				t.Errorf("topics after a restart %v", l.topicNames())
			}
			mustClose(t, n)
		})
	}
}

// TestReadsKafkasBootstrap: Apache Kafka 4.4 has these records in its first snapshot, and no bootstrap.checkpoint (KIP-1170).
func TestReadsKafkasBootstrap(t *testing.T) {
	for from, level := range map[string]int16{"kafka-4.3.1": 30, "kafka-4.4.0-formatted": 33} {
		fsys := kafkaDirectory(t, from)
		if formatted, err := IsFormatted(fsys, testDir); !formatted || err != nil {
			t.Errorf("%s is not formatted: %v", from, err)
		}
		records, err := ReadBootstrap(fsys, testDir)
		if err != nil || len(records) != 6 {
			t.Fatalf("%s: %d records, %v", from, len(records), err)
		}
		first, ok := records[0].(*recordschema.FeatureLevelRecord)
		if !ok || first.Name != "metadata.version" || first.FeatureLevel != level {
			t.Errorf("%s: first record %+v", from, records[0])
		}
	}
}
