package lines

import (
	"fmt"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
)

// showQueues prints the table of a share group.
func showQueues(a *app.App, lines []line.Line) {
	if len(lines) == 0 {
		return
	}
	t := app.NewTable("  PARTITION", ">FIRST-UNFINISHED", ">END", "VERDICT")
	for i := range lines {
		l := &lines[i]
		t.Row(fmt.Sprintf("  %s/%d", l.Topic, l.Partition), committed(l), read(l.HighWatermark), l.Summary().String())
	}
	a.Print(t)
}
