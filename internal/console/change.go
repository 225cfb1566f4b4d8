package console

import (
	"crypto/subtle"
	"errors"
	"net/http"

	"github.com/tidemark-io/tidemark/internal/ops/cluster"
)

// preview is the page before a change. It shows what would happen, and has a form that sends
// the same values again with "apply".
type preview struct {
	Title, Back string // Back is the page to return to
	Action      string // where the form leads
	Button      string
	Fields      [][2]string // the values to send again
	Danger      bool
	// Blocked tells why the change cannot be made now, or is "".
	Blocked string
	// Warnings are the notes that make the change a danger.
	Notes, Warnings []string

	Head []string
	Rows [][]string
	Bars [][2][]segment // before and after for each row, or nil
}

// change returns a handler for a form that changes the cluster. The first time, without
// "apply", do returns a preview. With it, do makes the change, and the browser goes to Back.
func (c *Console) change(nav string, do func(r *http.Request, apply bool) (preview, error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		err := c.mayChange(r)
		var p preview
		apply := r.PostFormValue("apply") != ""
		if err == nil {
			p, err = do(r, apply)
		}
		if err == nil && apply {
			c.jobs.forget()
			c.watcher.Refresh()
			http.Redirect(w, r, p.Back, http.StatusSeeOther)
			return
		}
		c.render(func(*http.Request) (page, error) {
			return page{Template: "preview", Title: p.Title, Nav: nav, Data: p}, refusedBy(err)
		}).ServeHTTP(w, r)
	})
}

// mayChange refuses changes unless they are allowed and the form comes from a page of this
// console.
func (c *Console) mayChange(r *http.Request) error {
	if !c.o.AllowChanges {
		return &problem{http.StatusForbidden, "This console only reads.", "Start it with --allow-changes to let people change the cluster."}
	}
	if err := r.ParseForm(); err != nil {
		return wrong("The form could not be read.", "It may be too large.")
	}
	if subtle.ConstantTimeCompare([]byte(r.PostFormValue("token")), []byte(c.token)) != 1 {
		return &problem{http.StatusForbidden, "This form is from an earlier run of the console.", "Go back, load the page again, and repeat it."}
	}
	return nil
}

// refusedBy turns the refusal of the cluster into a page.
func refusedBy(err error) error {
	var tried *cluster.Error
	if !errors.As(err, &tried) {
		return err
	}
	fix := tried.Fix
	if fix == "" {
		fix = "Nothing was changed."
	}
	return &problem{http.StatusConflict, "The cluster refused it. " + tried.Error() + ".", fix}
}
