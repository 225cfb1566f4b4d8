package logstate

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/internal/extension/tiering"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// blockedUploadsMs is how long an open transaction may block uploads before that is trouble.
const blockedUploadsMs = 60_000

// TierTrouble is what is wrong with the tiered storage of a partition. The zero value means that nothing is.
type TierTrouble struct {
	// Severe is false if records only wait for their upload.
	Severe bool
	// Text says what has happened, with the leader's last error if the user may see it. Fix says what to do.
	Text, Fix string
}

// TierTroubleOf judges the report of a leader, which may be nil. Uploads that are merely behind are no trouble, and neither
// is a transaction that has held them up for less than blockedUploadsMs.
func TierTroubleOf(r *tiering.Report) TierTrouble {
	if r == nil {
		return TierTrouble{}
	}
	t := uploadTrouble(r)
	switch {
	case r.AwaitsBucket:
		t = TierTrouble{true, "the leader waits for the bucket, and serves nobody until it has read it", checkStore}
	case r.ReadCause == "":
	case t.Text == "":
		t = readTrouble(r.ReadCause)
	default:
		read := readTrouble(r.ReadCause)
		t = TierTrouble{true, read.Text + ", and " + t.Text, strings.Join(slices.Compact([]string{read.Fix, t.Fix}), "; ")}
	}
	if t.Text != "" && r.Detail != "" {
		t.Text += ": " + words.Name(r.Detail)
	}
	return t
}

const (
	checkStore   = "try the store with \"tidemark tiered check URL\", and look at the leader's log"
	checkObjects = "\"tidemark tiered check URL TOPIC\" names the objects; put them back. Only if they are gone for good, pass them with \"tidemark topic empty\""
)

func readTrouble(cause tiering.Cause) TierTrouble {
	if cause == tiering.Damaged {
		return TierTrouble{true, "an object in the bucket is missing or damaged", checkObjects}
	}
	return TierTrouble{true, "a read from the store has failed within the last minute", checkStore}
}

func uploadTrouble(r *tiering.Report) TierTrouble {
	const stays = ", so records stay on the local disk"
	switch r.Cause {
	case "", tiering.Busy:
		return TierTrouble{}
	case tiering.OpenTransaction:
		if r.OverdueMs < blockedUploadsMs {
			return TierTrouble{}
		}
		text := "an open transaction has held up the uploads for " + words.Time(time.Duration(r.OverdueMs)*time.Millisecond) + stays
		return TierTrouble{false, text, "find out whose it is (tidemark txn list)"}
	case tiering.StoreFails:
		return TierTrouble{false, "the store fails" + stays, checkStore}
	case tiering.Damaged:
		return TierTrouble{true, "the uploads have met a damaged object" + stays, checkObjects}
	case tiering.Fenced:
		return TierTrouble{false, "the bucket has a higher leader epoch than the leader" + stays, afterRestore}
	case tiering.Disagrees:
		return TierTrouble{true, "the bucket has other records than the log" + stays, afterRestore}
	case tiering.LocalError:
		return TierTrouble{false, "the leader cannot use its disk for the uploads" + stays, "look at its log, and at its disks (tidemark disk list)"}
	}
	return TierTrouble{false, fmt.Sprintf("the uploads wait (%s)%s", words.Name(string(r.Cause)), stays), "look at the leader's log"}
}

const afterRestore = "if it stays so, as after the cluster came back from a backup: save the records of the bucket with " +
	"\"tidemark tiered restore URL TOPIC --as NAME\", then turn tiering off and on"
