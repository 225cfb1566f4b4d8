package quarantine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/consumer/beacon"
	format "github.com/tidemark-io/tidemark/consumer/quarantine"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/source"
	"github.com/tidemark-io/tidemark/internal/ops/survey"
)

// handledGroup returns the name of the group in which earlier versions stored which
// records were handled: all below its committed offset, and those that its commit
// metadata lists. Committed offsets can expire before the records do.
func handledGroup(topic string) string { return survey.BookkeepingPrefix + topic }

type place struct {
	partition int32
	offset    int64
}

// Contents is the content of a quarantine topic.
type Contents struct {
	Topic   string
	Records []*kgo.Record // sorted by partition and offset

	marks map[place]bool // the handled records
	// old are the handled records that are only marked by the offsets of handledGroup.
	old []*kgo.Record
}

// maxRecords bounds how many records are loaded.
const maxRecords = 100_000

// Load reads a quarantine topic.
func Load(ctx context.Context, cl *kgo.Client, topic string) (*Contents, error) {
	c := &Contents{Topic: topic, marks: map[place]bool{}}
	read, err := source.ReadTopic(ctx, cl, cluster.DefaultTimeout, topic, func(r *kgo.Record) error {
		if partition, offset, ok := format.Marked(r.Headers); ok {
			c.marks[place{partition, offset}] = true
			return nil
		}
		if len(c.Records) == maxRecords {
			return fmt.Errorf("more than %d records: handle some of them first, with retention or \"tidemark topic\"", maxRecords)
		}
		c.Records = append(c.Records, r)
		return nil
	})
	if err = cmp.Or(err, read.Err()); err != nil {
		return nil, &Error{"read " + topic, err}
	}
	slices.SortFunc(c.Records, func(x, y *kgo.Record) int {
		return cmp.Or(cmp.Compare(x.Partition, y.Partition), cmp.Compare(x.Offset, y.Offset))
	})
	return c, c.loadOld(ctx, cl)
}

// loadOld reads the marks of earlier versions.
func (c *Contents) loadOld(ctx context.Context, cl *kgo.Client) error {
	committed, err := kadm.NewClient(cl).FetchOffsets(ctx, handledGroup(c.Topic))
	if errors.Is(err, kerr.GroupIDNotFound) {
		return nil
	}
	if err != nil {
		return &Error{"group " + handledGroup(c.Topic), err}
	}
	for _, r := range c.Records {
		o, ok := committed.Lookup(c.Topic, r.Partition)
		if !ok || o.Err != nil || c.handled(r) {
			continue
		}
		b, err := beacon.Decode(o.Metadata)
		if r.Offset < o.At || err == nil && b.Effect == o.At && b.Done.Contains(r.Offset) {
			c.old = append(c.old, r)
			c.marks[place{r.Partition, r.Offset}] = true
		}
	}
	return nil
}

func (c *Contents) handled(r *kgo.Record) bool { return c.marks[place{r.Partition, r.Offset}] }

// Find returns the record at an offset, or nil.
func (c *Contents) Find(partition int32, offset int64) *kgo.Record {
	for _, r := range c.Records {
		if r.Partition == partition && r.Offset == offset {
			return r
		}
	}
	return nil
}

// Entry describes a quarantined record.
type Entry struct {
	Partition int32   `json:"partition"`
	Offset    int64   `json:"offset"`
	Handled   bool    `json:"handled"`
	Key       *string `json:"key"`
	// Origin is null if the record was not written by package consumer.
	Origin *Origin `json:"origin"`
	Error  string  `json:"error,omitempty"`
}

// Origin tells where a quarantined record came from, and why it was quarantined.
type Origin struct {
	Topic         string `json:"topic"`
	Partition     int32  `json:"partition"`
	Offset        int64  `json:"offset"`
	Group         string `json:"group"`
	Attempts      int    `json:"attempts"`
	Reason        string `json:"reason"`
	QuarantinedMs int64  `json:"quarantined_at_ms"`
	Redrives      int    `json:"redrives"`
	LeftOutBytes  int64  `json:"left_out_bytes,omitempty"`
}

// Entry returns the description of one of the records.
func (c *Contents) Entry(r *kgo.Record) Entry {
	e := Entry{Partition: r.Partition, Offset: r.Offset, Handled: c.handled(r)}
	if r.Key != nil {
		key := string(r.Key)
		e.Key = &key
	}
	o, ok, err := format.Parse(r.Headers)
	switch {
	case err != nil:
		e.Error = err.Error()
	case !ok:
		e.Error = "the record has no origin"
	default:
		e.Origin = &Origin{o.Topic, o.Partition, o.Offset, o.Group, o.Attempts, o.Reason, o.QuarantinedMs, o.Redrives, o.LeftOutBytes}
	}
	return e
}

// Foreign reports whether none of the records was quarantined by package consumer. Such a
// topic is probably not a quarantine topic.
func (c *Contents) Foreign() bool {
	return len(c.Records) > 0 && !slices.ContainsFunc(c.Records, func(r *kgo.Record) bool { return c.Entry(r).Origin != nil })
}
