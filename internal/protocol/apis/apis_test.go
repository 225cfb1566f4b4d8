package apis

import (
	"os"
	"strconv"
	"strings"
	"testing"
)

type kafkaRow struct {
	name     string
	min, max int16
}

// readTSV reads which APIs a running Apache Kafka 4.4.0 advertises on one listener.
func readTSV(t *testing.T, path string) map[int16]kafkaRow {
	t.Helper()
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	out := map[int16]kafkaRow{}
	for _, line := range strings.Split(strings.TrimSpace(string(raw)), "\n")[1:] {
		f := strings.Split(line, "\t")
		var n [3]int16
		for i, s := range []string{f[0], f[2], f[3]} {
			v, err := strconv.ParseInt(s, 10, 16)
			if err != nil {
				t.Fatalf("%s: %q: %v", path, line, err)
			}
			n[i] = int16(v)
		}
		out[n[0]] = kafkaRow{f[1], n[1], n[2]}
	}
	return out
}

// sameName ignores differences in spelling: the tables have the names of a client
// library.
func sameName(ours, theirs string) bool {
	return strings.EqualFold(ours, theirs) || (ours == "AlterPartitionReassignments" && theirs == "AlterPartitionAssignments")
}

// TestTableEqualsKafka: the table has exactly the APIs and versions that a running Kafka
// advertises on each listener.
func TestTableEqualsKafka(t *testing.T) {
	for _, c := range []struct {
		path  string
		here  func(API) bool
		first func(API) int16
	}{
		{"testdata/api-broker.tsv", func(a API) bool { return a.Broker }, func(a API) int16 { return a.AdvertisedMin }},
		{"testdata/api-controller.tsv", func(a API) bool { return a.Controller }, func(a API) int16 { return a.Min }},
	} {
		for key, k := range readTSV(t, c.path) {
			a, ok := ByKey(key)
			if !ok || !c.here(a) {
				t.Errorf("%s: %s (%d) is not in the table", c.path, k.name, key)
				continue
			}
			if !sameName(a.Name, k.name) {
				t.Errorf("%s: key %d is %s, Kafka says %s", c.path, key, a.Name, k.name)
			}
			if c.first(a) != k.min || a.Max != k.max {
				t.Errorf("%s: %s %d-%d, Kafka says %d-%d", c.path, a.Name, c.first(a), a.Max, k.min, k.max)
			}
		}
	}
}

func TestTableIsConsistent(t *testing.T) {
	last := int16(-1)
	for _, a := range All() {
		if a.Key <= last {
			t.Errorf("%s: key %d is out of order", a.Name, a.Key)
		}
		last = a.Key
		if a.Min > a.Max || a.Min < 0 {
			t.Errorf("%s: range %d-%d", a.Name, a.Min, a.Max)
		}
	}
}

func TestRemovedAndUnknownKeys(t *testing.T) {
	for _, key := range []int16{-32768, -1, 4, 5, 6, 7, 95, 1000, 32767} {
		if a, ok := ByKey(key); ok {
			t.Errorf("key %d is %s, want none", key, a.Name)
		}
	}
}

func TestProduceAdvertisesZero(t *testing.T) {
	a, _ := ByKey(0)
	if a.AdvertisedMin != 0 {
		t.Errorf("Produce is advertised from %d, want 0 (KAFKA-18659)", a.AdvertisedMin)
	}
	if a.Supports(2) || !a.Supports(3) || !a.Supports(13) || a.Supports(14) {
		t.Error("Produce must be served at exactly 3 to 13")
	}
}
