package app

import (
	"fmt"
	"time"

	"github.com/tidemark-io/tidemark/internal/text/words"
)

// Progress shows on a terminal how far some work has come, and how long it will take. It
// shows nothing if Err is no terminal, or if the work ends within a second.
type Progress struct {
	a     *App
	what  string
	total int64
	begin time.Time
	shown time.Time
}

const (
	progressAfter = time.Second
	progressEvery = 200 * time.Millisecond
)

// Progress begins work on total things. what names it, for example "groups read".
func (a *App) Progress(what string, total int64) *Progress {
	return &Progress{a: a, what: what, total: total, begin: time.Now()}
}

// Done tells that n of the things are done.
func (p *Progress) Done(n int64) {
	now := time.Now()
	if !p.a.Watched || now.Sub(p.begin) < progressAfter || now.Sub(p.shown) < progressEvery {
		return
	}
	p.shown = now
	fmt.Fprintf(p.a.Err, "\r%s\x1b[K", progressText(p.what, n, p.total, now.Sub(p.begin)))
}

// Text returns the line that Done shows, for a log.
func (p *Progress) Text(n int64) string { return progressText(p.what, n, p.total, time.Since(p.begin)) }

// SetTotal corrects the number of things.
func (p *Progress) SetTotal(total int64) { p.total = total }

// End removes the line from the terminal, until Done is called again.
func (p *Progress) End() {
	if !p.shown.IsZero() {
		fmt.Fprint(p.a.Err, "\r\x1b[K")
		p.shown = time.Time{}
	}
}

func progressText(what string, n, total int64, took time.Duration) string {
	text := fmt.Sprintf("%s of %s %s", words.Count(n), words.Count(total), what)
	if n > 0 {
		text += ", " + words.Time(time.Duration(float64(took)/float64(n)*float64(total-n))) + " left"
	}
	return text
}
