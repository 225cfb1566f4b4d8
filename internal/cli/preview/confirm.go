package preview

import (
	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/admin"
)

const movedSince = "Nothing was changed yet: the cluster is not as it was in that preview."

// Question is what a command without an admin.Plan asks before it acts.
type Question struct {
	// Text is empty if there is nothing to ask about. What names the change, as in "deleting offsets".
	Text, What string
	// Show prints what goes before the question. It may be nil.
	Show   func() error
	Stakes admin.Stakes
}

// Confirm is Review for such a command. look reads the cluster, and is called again after each answer. If Confirm
// returns no error, the command may act on what look has read last.
func Confirm(a *app.App, yes bool, look func() (Question, error)) error {
	q, err := look()
	for err == nil && !yes && q.Text != "" {
		if q.Show != nil {
			if err := q.Show(); err != nil {
				return err
			}
		}
		if err := a.Confirm(q.Text, q.What); err != nil {
			return err
		}
		shown := q.Stakes
		q, err = look()
		if err != nil || q.Stakes.Within(shown) {
			break
		}
		a.Note(movedSince)
	}
	return err
}
