package server

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/tidemark-io/tidemark/internal/node/config"
)

func TestOnlyAHeapThatStaysFullIsReported(t *testing.T) {
	for want, percents := range [][]uint64{{95, 95, 50, 95, 95}, {95, 95, 95, 95, 95}, {95, 95, 95, 50, 95, 95, 95}} {
		synctest.Test(t, func(t *testing.T) {
			var logged bytes.Buffer
			s := &base{cfg: &config.ServerConfig{Memory: config.Memory{HeapBytes: 100}}, log: slog.New(slog.NewTextHandler(&logged, nil))}
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			looks := 0
			s.warnOfFullHeap(ctx, func() uint64 {
				if looks++; looks == len(percents) {
					cancel()
				}
				return percents[looks-1]
			})
			if got := strings.Count(logged.String(), "nearly used up"); got != want {
				t.Errorf("%v: %d warnings, want %d", percents, got, want)
			}
		})
	}
}
