package consumer

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestTheKeyOfAnEventIsItsSourceAndItsLastID(t *testing.T) {
	for headers, want := range map[string]EventKey{
		"":                                  {"/topics/orders", "orders/2/7/1000"},
		"ce_id=5 ce_source=/shop":           {"/shop", "5"},
		"tm-event-id=a ce_id=5":             {"/topics/orders", "a"},
		"tm-event-id=parent tm-event-id=a":  {"/topics/orders", "a"},
		"ce_source=/a ce_source=/b ce_id=5": {"/b", "5"},
		"tm-event-id=\xff ce_id=5":          {"/topics/orders", "5"},
		"ce_id= ce_source=\x00":             {"/topics/orders", "orders/2/7/1000"},
	} {
		r := &kgo.Record{Topic: "orders", Partition: 2, Offset: 7, Timestamp: time.UnixMilli(1000)}
		for pair := range strings.FieldsSeq(headers) {
			name, value, _ := strings.Cut(pair, "=")
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
		}
		if got := KeyOf(r); got != want {
			t.Errorf("%q: %+v, want %+v", headers, got, want)
		}
	}
}
