package controller

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
)

// quotas runs AlterClientQuotas with one entity per line: user=NAME client-id=* KEY=VALUE KEY-
func (w *world) quotas(a args, out *strings.Builder) recs {
	req := kmsg.NewPtrAlterClientQuotasRequest()
	req.ValidateOnly = a.has("validate-only")
	for _, line := range inputLines(a.d.Input) {
		entry := kmsg.NewAlterClientQuotasRequestEntry()
		for _, f := range strings.Fields(line) {
			key, value, _ := strings.Cut(f, "=")
			switch key {
			case image.QuotaUser, image.QuotaClientID, image.QuotaIP, "team":
				e := kmsg.NewAlterClientQuotasRequestEntryEntity()
				if e.Type = key; value != "*" {
					e.Name = &value
				}
				entry.Entity = append(entry.Entity, e)
			default:
				op := kmsg.NewAlterClientQuotasRequestEntryOp()
				op.Key, op.Remove = strings.TrimSuffix(key, "-"), strings.HasSuffix(key, "-")
				op.Value, _ = strconv.ParseFloat(value, 64)
				entry.Ops = append(entry.Ops, op)
			}
		}
		req.Entries = append(req.Entries, entry)
	}
	r := w.core.AlterClientQuotas(req)
	for _, e := range r.Response.Entries {
		fmt.Fprintf(out, "%d parts: %s\n", len(e.Entity), codeLine(e.ErrorCode, e.ErrorMessage))
	}
	return r.Records
}
