package consumer

import (
	"io"
	"log/slog"
	"sync"

	format "github.com/tidemark-io/tidemark/internal/client/ledger"
)

// LedgerTo returns a function for Config.Ledger that writes each result to w as one line of
// JSON. "tidemark reconcile --sent FILE" compares these lines with the log.
//
// Each line is written at once, so w may be a file to which several processes append
// (os.O_APPEND). A line that cannot be written is logged and does not fail the Send.
func LedgerTo(w io.Writer) func(SendResult) {
	var mu sync.Mutex
	var line []byte
	return func(r SendResult) {
		e := format.Entry{
			ID: r.ID, Topic: r.Topic, Partition: r.Partition, Offset: r.Offset, Epoch: r.Epoch,
			Outcome: string(r.Outcome), Append: string(r.Append), Seq: format.Absent, AtMs: r.At.UnixMilli(),
		}
		if r.Err != nil {
			e.Error = r.Err.Error()
		}
		mu.Lock()
		defer mu.Unlock()
		line = e.AppendTo(line[:0])
		if _, err := w.Write(line); err != nil {
			slog.Error("a line of the send ledger was not written", "id", r.ID, "outcome", r.Outcome, "error", err)
		}
	}
}
