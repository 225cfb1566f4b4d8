package console

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/ops/messages"
	"github.com/tidemark-io/tidemark/internal/ops/messages/payload"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

const (
	messagesPerPage = 50
	// maxText bounds how much of one value is put into a page.
	maxText = 64 << 10
)

// finder is the form above the messages.
type finder struct {
	Topic     string
	Partition string // a number, or "" for all
	From      string // newest, oldest, offset or time
	Offset    string
	Time      string // local time of the browser, as an input of type datetime-local has it
	Zone      string // its minutes west of UTC
	Key, Text string
	// Header and Field are conditions.
	Header, Field string
	// Rest is where an earlier search ended, and After where live messages begin.
	Rest, After string
}

func newFinder(q url.Values) finder {
	f := finder{
		Topic: q.Get("name"), Partition: q.Get("partition"), From: q.Get("from"), Offset: q.Get("offset"), Time: q.Get("time"), Zone: q.Get("zone"),
		Key: q.Get("key"), Text: q.Get("text"), Header: q.Get("header"), Field: q.Get("field"), Rest: q.Get("rest"), After: q.Get("after"),
	}
	if f.From == "" {
		f.From = "newest"
	}
	return f
}

// Link returns the address that continues the search, or starts again with rest == "".
func (f finder) Link(rest string) string { return f.address("/topic", "rest", rest) }

// Live returns the address of what is written after a position.
func (f finder) Live(after string) string { return f.address("/messages", "after", after) }

// Download returns the address of a file with all that the search finds.
func (f finder) Download(form string) string { return f.address("/download", "as", form) }

func (f finder) address(path, name, value string) string {
	return link(path, "name", f.Topic, "partition", f.Partition, "from", f.From, "offset", f.Offset, "time", f.Time, "zone", f.Zone,
		"key", f.Key, "text", f.Text, "header", f.Header, "field", f.Field, name, value)
}

// Filtered reports whether only some messages are wanted.
func (f finder) Filtered() bool { return f.Key+f.Text+f.Header+f.Field != "" }

func wrong(text, fix string) error { return &problem{http.StatusBadRequest, text, fix} }

// query turns the form into a query, without its filter.
func (f finder) query() (messages.Query, error) {
	q := messages.Query{Topic: f.Topic, Partition: -1, Limit: messagesPerPage, Forward: f.From != "newest" && f.After == ""}
	if f.Partition != "" {
		n, err := strconv.ParseInt(f.Partition, 10, 32)
		if err != nil || n < 0 {
			return q, wrong("The partition is not a number: "+f.Partition, "Leave it empty for all partitions.")
		}
		q.Partition = int32(n)
	}
	cursor, err := messages.ParseCursor(f.After + f.Rest)
	if err != nil {
		return q, wrong("This address has a damaged position.", "Start again from the topic.")
	}
	switch {
	case f.After != "", f.Rest != "" && q.Forward: // live, the newest first, down to what is on the page already
		q.From = cursor
	case f.Rest != "":
		q.To = cursor
	case f.From == "offset":
		if q.FromOffset, err = strconv.ParseInt(f.Offset, 10, 64); err != nil || q.FromOffset < 0 {
			err = wrong("The offset is not a number: "+f.Offset, "Write a number such as 1200.")
		}
	case f.From == "time":
		var t time.Time
		if t, err = f.time(); err == nil {
			q.FromMs = max(1, t.UnixMilli())
		}
	}
	return q, err
}

func (f finder) time() (time.Time, error) {
	west, _ := strconv.Atoi(f.Zone) // without a script there is none, and the time is in UTC
	for _, layout := range []string{"2006-01-02T15:04", "2006-01-02T15:04:05", "2006-01-02T15:04:05.999"} {
		if t, err := time.Parse(layout, f.Time); err == nil {
			return t.Add(time.Duration(west) * time.Minute), nil
		}
	}
	return time.Time{}, wrong("This is not a time: "+f.Time, "Choose a date and a time.")
}

func (f finder) filter() (*messages.Filter, error) {
	headers, err := messages.ParseConditions(f.Header)
	fields, err2 := messages.ParseConditions(f.Field)
	if err := cmp.Or(err, err2); err != nil {
		return nil, wrong("A condition cannot be read.", err.Error()+".")
	}
	return &messages.Filter{KeyHas: f.Key, Text: f.Text, Headers: headers, Fields: fields}, nil
}

// lens is the only way from a record to a page or a file.
func (v *viewer) lens() messages.Lens { return messages.Lens{Decoder: v.decoder, Masks: v.masks} }

// message is a record for display.
type message struct {
	*messages.Message
	KeyView, ValueView payload.View
	// KeySchema and ValueSchema are nil unless the record names a schema that the registry can be asked for.
	KeySchema, ValueSchema *schemaLink
	Line                   string // the value in one line
	Size                   int    // 0 if the value is masked
	HeaderViews            []header
	Cut                    bool // the value is too long for the page
}

type header struct{ Key, Value string }

// found is the result of a search.
type found struct {
	Messages        []message
	messages.Result      // without its records
	Masks           bool // some apply to the topic
}

// Older and End are positions for links.
func (f found) Older() string { return f.Rest.String() }
func (f found) End() string   { return f.Ends.String() }

// find starts a search, or returns what one has found by now.
func (v *viewer) find(f finder) (found, bool, error) {
	q, err := f.query()
	filter, err2 := f.filter()
	if err := cmp.Or(err, err2); err != nil {
		return found{}, false, err
	}
	key := "find " + f.address("", "rest", f.Rest) + " " + f.After
	result, running, err := later(v.jobs, key, func(ctx context.Context, report func(found)) (found, error) {
		unread := 0
		if f.Filtered() {
			q.Match = func(r *kgo.Record) bool {
				m := v.lens().Look(ctx, r)
				if m.Unread {
					unread++
				}
				return filter.Match(m)
			}
		}
		got, err := messages.Search(ctx, v.client, q, func(r messages.Result) { report(v.view(ctx, r)) })
		if unread > 0 {
			got.Problems = append(got.Problems, words.Of(unread, "record")+" could be searched only as bytes, because the schema registry did not give the schema.")
		}
		return v.view(ctx, got), err
	})
	result.Masks = !v.masks.OfTopics(f.Topic).Empty() || slices.ContainsFunc(result.Messages, func(m message) bool { return m.Masked() })
	return result, running, missing(err)
}

// missing turns the error about a topic, a partition or a record that is not there into a page.
func missing(err error) error {
	switch {
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return &problem{http.StatusNotFound, "There is no such topic or partition.", "It may have been deleted. The list of topics has those that exist."}
	case errors.Is(err, messages.ErrNoRecord):
		return &problem{http.StatusNotFound, "There is no such record.", "Retention or compaction may have removed it, or it waits behind an open transaction."}
	}
	return err
}

func (v *viewer) view(ctx context.Context, r messages.Result) found {
	out := found{Result: r}
	out.Records = nil
	for _, record := range r.Records {
		out.Messages = append(out.Messages, v.message(ctx, record))
	}
	return out
}

// message decodes and masks a record.
func (v *viewer) message(ctx context.Context, r *kgo.Record) message {
	m := message{Message: v.lens().Look(ctx, r), Size: len(r.Value)}
	key, value := payload.KeyOf(r), payload.ValueOf(r)
	if m.KeyMasked {
		key = payload.Part{Data: m.Key}
	}
	if m.ValueMasked {
		value, m.Size = payload.Part{Data: m.Value}, 0
	}
	m.KeyView, m.ValueView = v.decoder.Decode(ctx, key), v.decoder.Decode(ctx, value)
	if v.decoder.HasRegistry() {
		visible := &kgo.Record{Topic: r.Topic, Key: key.Data, Value: value.Data, Headers: m.Headers} // a header may name the schema
		m.KeySchema = schemaLinkOf(payload.KeyOf(visible), r.Topic)
		m.ValueSchema = schemaLinkOf(payload.ValueOf(visible), r.Topic)
	}
	if m.Line = m.ValueView.Line(300); len(m.ValueView.Text) > maxText {
		m.ValueView.Text, m.Cut = m.ValueView.Text[:maxText], true
	}
	for _, h := range m.Headers {
		m.HeaderViews = append(m.HeaderViews, header{h.Key, v.decoder.Decode(ctx, payload.Part{Data: h.Value}).Line(500)})
	}
	return m
}

// messages returns what was written since the browser last asked, without a layout.
func (v *viewer) messages(r *http.Request) (page, error) {
	f := newFinder(r.URL.Query())
	got, running, err := v.find(f)
	return page{Template: "messages", Title: f.Topic, Nav: "topics", Data: struct {
		Found   found
		Next    string
		Running bool
	}{got, f.Live(got.End()), running}}, err
}

// oneMessage shows a message, and offers to send it again.
func (v *viewer) oneMessage(r *http.Request) (page, error) {
	record, err := v.record(r)
	if err != nil {
		return page{Nav: "topics"}, err
	}
	return page{Template: "message", Title: record.Topic, Nav: "topics", Data: v.message(r.Context(), record)}, nil
}

// record reads the record that a request names by name, partition and offset.
func (v *viewer) record(r *http.Request) (*kgo.Record, error) {
	at, err := place(r.FormValue("partition"), r.FormValue("offset"))
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), changeTimeout)
	defer cancel()
	record, err := messages.Get(ctx, v.client, r.FormValue("name"), at.partition, at.offset)
	return record, missing(err)
}

// place parses a partition and an offset.
func place(partition, offset string) (recordPlace, error) {
	p, err := strconv.ParseInt(partition, 10, 32)
	o, err2 := strconv.ParseInt(offset, 10, 64)
	if err != nil || err2 != nil || p < 0 || o < 0 {
		return recordPlace{}, wrong("This is not a partition and an offset: "+partition+":"+offset, "Follow a link instead.")
	}
	return recordPlace{int32(p), o}, nil
}

type recordPlace struct {
	partition int32
	offset    int64
}
