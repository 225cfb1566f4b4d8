package mirroring

import (
	"fmt"

	"github.com/tidemark-io/tidemark/internal/extension/jsonfield"
)

// Tag is the tagged field of ListOffsets, from version 6 on, in which a leader tells how the copy of a partition goes.
// A client puts the empty field into a partition of its request. The partition of the response then has a Report, if
// the broker leads it: also with OFFSET_NOT_AVAILABLE, and also for an ordinary topic, whose State is empty. Apache
// Kafka and older releases answer without the field.
const Tag = 10_090

// Hold says why a leader does not copy although it can reach the source. It is empty if there is no such reason. A
// hold keeps the data. It is not stored: every leader finds it again, and looks again about once a second.
type Hold string

// The holds. Report.HoldNumber goes with each.
const (
	// Ahead means that the source ends below the end of the copy, by HoldNumber offsets.
	Ahead Hold = "AHEAD"
	// Diverged means that the source has another batch than the last one of the copy, which begins at HoldNumber.
	// The logs may part at an earlier offset.
	Diverged Hold = "DIVERGED"
	// Gone means that the source's log starts HoldNumber offsets above the end of the copy.
	Gone Hold = "GONE"
	// OtherTopic means that the source is another cluster than mirror.source.id names, or that the topic there has
	// another id, does not exist, or lacks this partition.
	OtherTopic Hold = "OTHER TOPIC"
	// Unreadable means that the source's batch at offset HoldNumber is damaged, or has a format older than 2.
	Unreadable Hold = "UNREADABLE"
)

// RestoredSource is in the detail of an OtherTopic hold if another cluster has the topic under the same id.
const RestoredSource = "has the same topic, as a restored cluster does"

// Holds returns all holds.
func Holds() []Hold { return []Hold{Ahead, Diverged, Gone, OtherTopic, Unreadable} }

// Link says how the leader's last attempt to copy went. The leader keeps trying, unless it is LinkOff.
type Link string

// The states of a link.
const (
	// LinkUp means that the source answers for this partition. The partition may still be held.
	LinkUp Link = "up"
	// LinkConnecting means that the first attempt of this leader has not ended yet.
	LinkConnecting Link = "connecting"
	// LinkOff means that the topic is stopped, or is no mirror.
	LinkOff Link = "off"
	// LinkNoClientFile means that the broker lacks mirror.sources.dir or the source's file, or cannot use the file.
	LinkNoClientFile Link = "no client file"
	// LinkSilent means that the source refuses connections, or does not answer.
	LinkSilent Link = "silent"
	// LinkLoginRefused means that the source refuses the login, or that one side refuses the other's certificate.
	LinkLoginRefused Link = "login refused"
	// LinkDenied means that the broker's login at the source lacks Read or Describe on the topic.
	LinkDenied Link = "denied"
	// LinkUnavailable means that the source answers, but not with the records: the partition has no leader there,
	// for example.
	LinkUnavailable Link = "unavailable"
	// LinkBlocked means that this broker cannot append: too few replicas are in sync, or the disk is full.
	LinkBlocked Link = "blocked"
)

// Links returns all states of a link.
func Links() []Link {
	return []Link{
		LinkUp, LinkConnecting, LinkOff, LinkNoClientFile, LinkSilent, LinkLoginRefused, LinkDenied, LinkUnavailable,
		LinkBlocked,
	}
}

// Unknown is the value of a number in a Report that the leader does not know.
const Unknown int64 = -1

// Report is what the leader of a partition knows about its copy. It is kept in memory, so a new leader knows nothing
// of the source until that has answered. In the state Stopped the leader keeps what it saw last.
type Report struct {
	// State is the state that the leader obeys. Once it is Stopped, nothing more is copied, so End is final.
	State State `json:"state"`
	// Source is the value of mirror.source.
	Source string `json:"source,omitempty"`

	// Hold stays as it is while the link is down.
	Hold       Hold  `json:"hold,omitempty"`
	HoldNumber int64 `json:"hold_number,omitempty"`
	Link       Link  `json:"link"`
	// Detail has the reason for the hold or for the link's state, as a sentence for people. It may name addresses and
	// files, so only a client with Describe on the cluster gets it.
	Detail string `json:"detail,omitempty"`
	// Compared means that the leader has compared its last batch with the source's since the last error or election,
	// or has found that one side no longer has it. It appends nothing before that.
	Compared bool `json:"compared"`
	// UncomparedBelow is the last log end at which this leader has gone on without that comparison, because the source
	// started exactly there. The source may have lost the records below it, and never deleted them.
	UncomparedBelow int64 `json:"uncompared_below,omitempty"`

	// The offsets of the copy. End is the log end of the leader. LastStable is below HighWatermark while a
	// transaction is open.
	Start         int64 `json:"start"`
	End           int64 `json:"end"`
	HighWatermark int64 `json:"high_watermark"`
	LastStable    int64 `json:"last_stable"`

	// The log start, the high watermark and the last stable offset of the source in its last answer, or Unknown.
	SourceStart      int64 `json:"source_start"`
	SourceEnd        int64 `json:"source_end"`
	SourceLastStable int64 `json:"source_last_stable"`

	// AnswerAgeMs is the time since that answer, or Unknown. An idle source answers about twice a second.
	AnswerAgeMs int64 `json:"answer_age_ms"`
	// BehindMs is the lag in time: End covers all that the source had so long ago. It grows while the source is
	// silent. If this leader has not yet reached any end of the source, it is the age of the last record that it
	// has copied or compared. Without one it is Unknown.
	BehindMs int64 `json:"behind_ms"`
	// CopiedBytes counts what this leader has copied since it began to lead.
	CopiedBytes int64 `json:"copied_bytes"`
}

// Ordinary returns the report on a partition of which nothing is known but that it is not copied.
func Ordinary() Report {
	return Report{
		Link: LinkOff, SourceStart: Unknown, SourceEnd: Unknown, SourceLastStable: Unknown, AnswerAgeMs: Unknown,
		BehindMs: Unknown,
	}
}

// Lag returns by how many offsets the source's end, when it was last seen, lies above what consumers can read here.
// known is false if this leader has not seen it.
func (r Report) Lag() (offsets int64, known bool) {
	if r.SourceEnd == Unknown {
		return 0, false
	}
	return max(0, r.SourceEnd-r.HighWatermark), true
}

// CaughtUp reports whether the copy runs, and consumers can read all that the source had in its last answer.
func (r Report) CaughtUp() bool {
	return r.Link == LinkUp && r.Hold == "" && r.Compared && r.HighWatermark == r.SourceEnd
}

// HoldText returns the hold as people read it, such as "AHEAD 12" or "UNREADABLE at 300", or "" if there is none.
func (r Report) HoldText() string {
	switch r.Hold {
	case Ahead, Gone:
		return fmt.Sprintf("%s %d", r.Hold, r.HoldNumber)
	case Unreadable:
		return fmt.Sprintf("%s at %d", r.Hold, r.HoldNumber)
	}
	return string(r.Hold)
}

// MaxDetailBytes limits Report.Detail.
const MaxDetailBytes = 500

// maxReportBytes limits what ParseReport reads. JSON may take six bytes for one of Detail.
const maxReportBytes = 16 << 10

// Encode returns the value of Tag, a JSON object.
func (r Report) Encode() []byte { return jsonfield.Encode(r) }

// ParseReport reads the output of Encode. It passes over keys that it does not know, and keeps a state, hold or link
// that it does not know.
func ParseReport(b []byte) (Report, error) {
	r := Ordinary()
	if err := jsonfield.Decode("the report on a mirror", b, maxReportBytes, &r); err != nil {
		return Report{}, err
	}
	return r, nil
}
