package consumer

import (
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Headers of CloudEvents' binding for Kafka.
const (
	headerCloudID     = "ce_id"
	headerCloudSource = "ce_source"
)

// EventKey tells one event from another. As in CloudEvents, an id is unique only within its source.
// Two records with the same key are the same event, whatever their values are.
type EventKey struct {
	// Source is the header ce_source, or else /topics/TOPIC. An event that is published to two topics
	// needs the same source in both.
	Source string
	// ID is the header HeaderEventID, or else ce_id, or else TOPIC/PARTITION/OFFSET/TIMESTAMP.
	ID string
}

// KeyOf returns the key of the event that a record carries. Of several headers with one name the last
// counts. A header that is not text is passed over.
func KeyOf(r *kgo.Record) EventKey {
	record := Record{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset, Timestamp: r.Timestamp, Headers: r.Headers}
	return record.EventKey()
}

// EventKey returns the key of the record's event, for an inbox. See KeyOf.
func (r *Record) EventKey() EventKey {
	key := EventKey{Source: lastText(r.Headers, headerCloudSource), ID: lastText(r.Headers, headerCloudID)}
	if id := r.Header(HeaderEventID); isText(id) {
		key.ID = string(id)
	}
	if key.Source == "" {
		key.Source = "/topics/" + r.Topic
	}
	if key.ID == "" {
		key.ID = placeID(r.Topic, r.Partition, r.Offset, r.Timestamp)
	}
	return key
}

// placeID is the id of a record that has none of its own. The timestamp tells it from a record that has
// taken its offset in a log that was truncated or created again.
func placeID(topic string, partition int32, offset int64, timestamp time.Time) string {
	return topic + "/" + strconv.Itoa(int(partition)) + "/" + strconv.FormatInt(offset, 10) +
		"/" + strconv.FormatInt(timestamp.UnixMilli(), 10)
}

func lastText(headers []kgo.RecordHeader, name string) string {
	for _, h := range slices.Backward(headers) {
		if h.Key == name && isText(h.Value) {
			return string(h.Value)
		}
	}
	return ""
}

// isText reports whether b is UTF-8 that is not empty and has no control characters.
func isText(b []byte) bool {
	return len(b) > 0 && utf8.Valid(b) && !strings.ContainsFunc(string(b), unicode.IsControl)
}
