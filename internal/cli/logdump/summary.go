package logdump

import (
	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/node/storage/segments"
)

// summaryRow is a segment, or a range of offsets that a start has found missing.
type summaryRow struct {
	Kind       string `json:"kind"`
	BaseOffset int64  `json:"base_offset"`
	EndOffset  int64  `json:"end_offset"`
	SizeBytes  int64  `json:"size_bytes"`
}

func (f *file) dumpSummary() error {
	data, err := f.readSmall()
	if err != nil {
		return err
	}
	summary, err := segments.DecodeEither(data)
	if err != nil {
		return f.damage(0, "%w", err)
	}
	var rows []summaryRow
	for _, s := range summary.Segments {
		rows = append(rows, summaryRow{"segment", s.Base, s.End, s.SizeBytes})
	}
	for _, g := range summary.Gaps {
		rows = append(rows, summaryRow{"gap", g.Start, g.End, 0})
	}
	t := app.NewTable("KIND", ">BASE OFFSET", ">END OFFSET", ">BYTES")
	for _, r := range rows {
		if !f.a.JSON() {
			t.Row(r.Kind, r.BaseOffset, r.EndOffset, r.SizeBytes)
		} else if err := f.line(r); err != nil {
			return err
		}
	}
	if !f.a.JSON() {
		f.a.Print(t)
	}
	return nil
}
