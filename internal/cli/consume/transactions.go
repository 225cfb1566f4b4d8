package consume

import (
	"bytes"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/text/words"
)

// maxOpen bounds the transactions that are tracked at once.
const maxOpen = 10_000

// abortKey is the key of an abort marker: version 0 and type 0 (Kafka's ControlRecordType).
var abortKey = []byte{0, 0, 0, 0}

// transactions notices aborted records. A record does not show its outcome; only a later marker does.
type transactions struct {
	hidesAborted bool
	// open counts the printed records of the transactions whose marker has not arrived.
	open    map[producerIn]int64
	aborted int64 // printed records
	// first describes the first aborted transaction that matters. It is reported at once, because the command may never end.
	first    string
	reported int64 // of aborted
	isTold   bool
}

type producerIn struct {
	partition
	producer int64
}

func producerOf(r *kgo.Record) producerIn {
	return producerIn{partition{r.Topic, r.Partition}, r.ProducerID}
}

func (t *transactions) printed(r *kgo.Record) {
	if t.hidesAborted || !r.Attrs.IsTransactional() {
		return
	}
	if t.open == nil {
		t.open = map[producerIn]int64{}
	}
	if who := producerOf(r); len(t.open) < maxOpen || t.open[who] > 0 {
		t.open[who]++
	}
}

func (t *transactions) ended(marker *kgo.Record) {
	printed := t.open[producerOf(marker)]
	delete(t.open, producerOf(marker))
	if !bytes.Equal(marker.Key, abortKey) {
		return
	}
	if t.aborted += printed; t.first == "" && (t.hidesAborted || printed > 0) {
		t.first = fmt.Sprintf("%s/%d before offset %d", marker.Topic, marker.Partition, marker.Offset)
	}
}

// news returns the note on the first aborted transaction, once.
func (t *transactions) news() string {
	if t.first == "" || t.isTold {
		return ""
	}
	if t.isTold, t.reported = true, t.aborted; t.hidesAborted {
		return "aborted records are hidden, first in " + t.first + "; --isolation read_uncommitted shows them"
	}
	return fmt.Sprintf("the output includes %s, first in %s; --isolation read_committed hides them", words.Of(t.aborted, "aborted record"), t.first)
}

// summary returns the notes for the end of the command.
func (t *transactions) summary() (notes []string) {
	if t.aborted > t.reported {
		notes = append(notes, fmt.Sprintf("in total, the output includes %s", words.Of(t.aborted, "aborted record")))
	}
	var undecided int64
	for _, n := range t.open {
		undecided += n
	}
	if undecided > 0 {
		notes = append(notes, fmt.Sprintf("the output includes %s whose commit or abort was not read; "+
			"--isolation read_committed shows only committed records", words.Of(undecided, "transactional record")))
	}
	return notes
}
