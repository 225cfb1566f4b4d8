package line

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/extension/tiering"
	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// judgeRemote adds REMOTE for a group below the local start.
func (l *Line) judgeRemote() {
	if l.Tier == nil || !l.Committed.Present() && !l.NoCommit {
		return
	}
	start, _ := l.LogStart.Get()
	first, _ := l.Committed.Or(l.Position).Get()
	n, _ := l.gap(boundary.At(l.Tier.LocalStart), boundary.At(max(first, start, l.Tier.Start))).Get()
	if waiting, _ := l.Waiting().Get(); n == 0 || waiting == 0 {
		return
	}
	// A consumer that has fetched its way out of the bucket does not need it any more.
	next, _ := l.Position.Get()
	unreadable := l.Tier.ReadCause != "" && next < l.Tier.LocalStart && !l.Left
	l.Verdict = append(l.Verdict, Finding{Word: Remote, N: boundary.At(n), Unreadable: unreadable})
}

// withRemote adds to the summary of some lines what they have to read from the bucket.
func withRemote(s Summary, lines []Line) Summary {
	var remote int64
	unreadable := false
	for i := range lines {
		for _, f := range lines[i].Verdict {
			if n, _ := f.N.Get(); f.Word == Remote {
				remote += n
				unreadable = unreadable || f.Unreadable
			}
		}
	}
	if remote == 0 {
		return s
	}
	s.Level = max(s.Level, Note)
	if unreadable {
		s.Level = Bad
		s.Text = "reads from the bucket fail; " + s.Text
	}
	if s.Detail != "" {
		s.Detail += ", "
	}
	s.Detail += words.Count(remote) + " only in the bucket"
	return s
}

// Trouble is what is wrong with the tiered storage of a partition. The zero value means that nothing is.
type Trouble struct {
	Level Level
	// Text says what has happened, with the leader's last error if the user may see it. Fix says what to do.
	Text, Fix string
}

// TroubleOf judges the report of a leader, which may be nil. Uploads that are merely behind are no trouble, and neither
// is a transaction that has held them up for less than DefaultStalledMs.
func TroubleOf(r *tiering.Report) Trouble {
	if r == nil {
		return Trouble{}
	}
	t := uploadTrouble(r)
	switch {
	case r.AwaitsBucket:
		t = Trouble{Bad, "the leader waits for the bucket, and serves nobody until it has read it", checkStore}
	case r.ReadCause == "":
	case t.Level == Good:
		t = readTrouble(r.ReadCause)
	default:
		read := readTrouble(r.ReadCause)
		t = Trouble{Bad, read.Text + ", and " + t.Text, strings.Join(slices.Compact([]string{read.Fix, t.Fix}), "; ")}
	}
	if t.Level != Good && r.Detail != "" {
		t.Text += ": " + words.Name(r.Detail)
	}
	return t
}

const (
	checkStore   = "try the store with \"tidemark remote check URL\", and look at the leader's log"
	checkObjects = "\"tidemark remote check URL TOPIC\" names the objects; put them back, or pass them with \"tidemark topic empty\""
)

func readTrouble(cause tiering.Cause) Trouble {
	if cause == tiering.Damaged {
		return Trouble{Bad, "an object in the bucket is missing or damaged", checkObjects}
	}
	return Trouble{Bad, "a read from the store has failed within the last minute", checkStore}
}

func uploadTrouble(r *tiering.Report) Trouble {
	const stays = ", so records stay on the local disk"
	switch r.Cause {
	case "", tiering.Busy:
		return Trouble{}
	case tiering.OpenTransaction:
		if r.OverdueMs < DefaultStalledMs {
			return Trouble{}
		}
		text := "an open transaction has held up the uploads for " + ageText(r.OverdueMs) + stays
		return Trouble{Warning, text, "find out whose it is (tidemark txn list)"}
	case tiering.StoreFails:
		return Trouble{Warning, "the store fails" + stays, checkStore}
	case tiering.Damaged:
		return Trouble{Bad, "the uploads have met a damaged object" + stays, checkObjects}
	case tiering.Fenced:
		return Trouble{Warning, "the bucket has a higher leader epoch than the leader" + stays, afterRestore}
	case tiering.Disagrees:
		return Trouble{Bad, "the bucket has other records than the log" + stays, afterRestore}
	case tiering.LocalError:
		return Trouble{Warning, "the leader cannot use its disk for the uploads" + stays, "look at its log, and at its disks (tidemark disk list)"}
	}
	return Trouble{Warning, fmt.Sprintf("the uploads wait (%s)%s", words.Name(string(r.Cause)), stays), "look at the leader's log"}
}

const afterRestore = "if it stays so, as after the cluster came back from a backup: save the records of the bucket with " +
	"\"tidemark remote restore URL TOPIC --as NAME\", then turn tiering off and on"
