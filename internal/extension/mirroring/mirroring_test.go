package mirroring

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

var orders = Settings{Source: "old", ID: SourceID{ClusterID: "a:b", TopicID: types.UUID{15: 2}}, State: Following}

func TestSettingsAreSetTogetherAndNameNoPath(t *testing.T) {
	if got, err := ParseSettings(orders.Values()); got != orders || err != nil || orders.ID.String() != "a:b:AAAAAAAAAAAAAAAAAAAAAg" {
		t.Errorf("%+v, %v", got, err)
	}
	if got, err := ParseSettings(map[string]string{StateSetting: " ", "retention.ms": "1"}); got.IsMirror() || err != nil {
		t.Errorf("an ordinary topic: %+v, %v", got, err)
	}
	for name, values := range map[string][]string{
		SourceSetting:   {"", "..", "../old", "/etc/old", "a/b", `a\b`, ".old", "old\x00", "a\nb", strings.Repeat("a", 65)},
		SourceIDSetting: {"", "cluster", ":AAAAAAAAAAAAAAAAAAAAAg", "cluster:AAAAAAAAAAAAAAAAAAAAAA", "cluster:short"},
		StateSetting:    {"", "Following", "promoted"},
	} {
		for _, value := range values {
			changed := orders.Values()
			changed[name] = value
			if _, err := ParseSettings(changed); err == nil || !strings.Contains(err.Error(), name) {
				t.Errorf("%s=%q: %v", name, value, err)
			}
		}
	}
}

func FuzzParseSettings(f *testing.F) {
	f.Add(orders.Source, orders.ID.String(), string(orders.State))
	f.Fuzz(func(t *testing.T, source, id, state string) {
		s, err := ParseSettings(map[string]string{SourceSetting: source, SourceIDSetting: id, StateSetting: state})
		if err != nil || !s.IsMirror() {
			return
		}
		if again, err := ParseSettings(s.Values()); again != s || err != nil {
			t.Errorf("%+v is read again as %+v, %v", s, again, err)
		}
		if path := filepath.Join("/sources", ClientFile(s.Source)); filepath.Dir(path) != "/sources" {
			t.Errorf("the source %q has the file %s", s.Source, path)
		}
	})
}

const reportText = `{"state":"following","source":"old","hold":"AHEAD","hold_number":2,"link":"up","detail":"why",` +
	`"compared":false,"start":1,"end":9,"high_watermark":8,"last_stable":6,"source_start":0,"source_end":7,` +
	`"source_last_stable":-1,"answer_age_ms":20,"behind_ms":30,"copied_bytes":400}`

func TestTheKeysOfAReportStay(t *testing.T) {
	r, err := ParseReport([]byte(reportText))
	if err != nil || string(r.Encode()) != reportText || r.HoldText() != "AHEAD 2" {
		t.Errorf("%s, %v", r.Encode(), err)
	}
	if r, err := ParseReport([]byte(`{"of_a_later_release":1}`)); err != nil || r != Ordinary() {
		t.Errorf("an unknown key: %+v, %v", r, err)
	}
}

func FuzzParseReport(f *testing.F) {
	f.Add([]byte(reportText))
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := ParseReport(b)
		if err != nil || len(r.Encode()) > maxReportBytes {
			return
		}
		if again, err := ParseReport(r.Encode()); again != r || err != nil {
			t.Errorf("%+v is read again as %+v, %v", r, again, err)
		}
	})
}

func FuzzCommitsCopiedAtMs(f *testing.F) {
	for _, note := range []string{"", "{}", `{"at_ms":5}`, `{"at_ms":5,"failing_ms":2}`, `{"at_ms":5,"failing_ms":-2}`, `{"at_ms":"x"}`} {
		f.Add(note)
	}
	f.Fuzz(func(t *testing.T, note string) {
		if atMs, isNote := CommitsCopiedAtMs(note); isNote != (atMs > 0) {
			t.Errorf("%q: %d, %v", note, atMs, isNote)
		}
	})
}
