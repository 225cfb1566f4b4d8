package replacing

import (
	"bytes"
	"math"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/tidemark-io/tidemark/internal/extension/balance"
)

// These are the examples of docs/formats/wire.md.
const (
	reportText = `{"disks":[{"total_bytes":1000,"usable_bytes":400,"sizes":{"orders":{"0":73}}}],"incomplete":{"orders":[0]}}`
	statusText = `[{"broker":3,"replicas":12,"moving":0,"begins_in_ms":90000}]`
)

func TestTheMessagesHaveTheirDocumentedForm(t *testing.T) {
	report := &Report{
		Disks:      []Disk{{Disk: balance.Disk{TotalBytes: 1000, UsableBytes: 400}, Sizes: map[string]map[int32]int64{"orders": {0: 73}}}},
		Incomplete: map[string][]int32{"orders": {0}},
	}
	if got, err := ParseReport([]byte(reportText)); err != nil || !cmp.Equal(got, report) || string(report.Encode()) != reportText {
		t.Errorf("read %+v, %v; wrote %s", got, err, report.Encode())
	}
	status := []Status{{Broker: 3, Replicas: 12, BeginsInMs: 90_000}}
	if got, err := ParseStatus([]byte(statusText)); err != nil || !cmp.Equal(got, status) || string(EncodeStatus(status)) != statusText {
		t.Errorf("read %+v, %v; wrote %s", got, err, EncodeStatus(status))
	}
}

func TestBadReportsAreRefused(t *testing.T) {
	for _, text := range []string{``, `[]`, `{"disks":[{"sizes":{"a":{"0":-1}}}]}`, `{"disks":[{"sizes":{"a":{"x":1}}}]}`} {
		if _, err := ParseReport([]byte(text)); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}

func TestTheLongestTimeIsNotShownAsNone(t *testing.T) {
	if got := Time(math.MaxInt64); got != "36500 days" {
		t.Error(got)
	}
}

func FuzzMessages(f *testing.F) {
	f.Add([]byte(reportText))
	f.Add([]byte(statusText))
	f.Fuzz(func(t *testing.T, b []byte) {
		if r, err := ParseReport(b); err == nil {
			if again, err := ParseReport(r.Encode()); err != nil || !bytes.Equal(again.Encode(), r.Encode()) {
				t.Errorf("%s is read again as %+v, %v", r.Encode(), again, err)
			}
		}
		all, _ := ParseStatus(b)
		for _, s := range all {
			if s.Sentence() == "" {
				t.Errorf("%+v has no words", s)
			}
		}
	})
}
