package mirroring

import (
	"bytes"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/apis"
)

// While a topic comes back from a restore point, it is a stopped mirror of that point: producers wait, and no leader
// fetches. The command that restores it sends the batches to the leaders, and then promotes it.

// LoadTag is the tagged field of WriteTxnMarkers that has a Load, and in the response a Loaded. The rest of such a
// request is empty, so a broker that does not know the tag does nothing.
const LoadTag = 10_091

const pointSourcePrefix = "restore-point."

// PointSource returns the mirror.source of a topic that is being restored from the point of that instant.
func PointSource(timeMs int64) string { return pointSourcePrefix + strconv.FormatInt(timeMs, 10) }

// RestorePointMs returns the instant of the point from which the topic is being restored.
func (s Settings) RestorePointMs() (timeMs int64, isRestoring bool) {
	digits, found := strings.CutPrefix(s.Source, pointSourcePrefix)
	timeMs, err := strconv.ParseInt(digits, 10, 64)
	return timeMs, found && err == nil && s.State == Stopped
}

// Load asks a leader to append batches at the offsets that they have. It may be repeated. Without batches, it only asks
// where the log ends.
type Load struct {
	Topic     string `json:"topic"`
	TopicID   string `json:"topic_id"`
	Partition int32  `json:"partition"`
	// Start is the offset to which an empty log moves first.
	Start int64 `json:"start"`
	// After is the end that the last Loaded had. A log that ends below it has lost batches, and refuses these.
	After   int64  `json:"after"`
	Batches []byte `json:"-"`
}

// Loaded is the answer to a Load. Without an error, all in-sync replicas have the log up to End.
type Loaded struct {
	ErrorCode int16  `json:"error_code,omitempty"`
	Message   string `json:"message,omitempty"`
	End       int64  `json:"end"`
	// Open has the transactions that are open at End.
	Open []OpenTransaction `json:"open,omitempty"`
}

// OpenTransaction has records in a log, and no marker yet. Its producer id has ProducerIDBit.
type OpenTransaction struct {
	ProducerID    int64 `json:"producer_id"`
	ProducerEpoch int16 `json:"producer_epoch"`
	FirstOffset   int64 `json:"first_offset"`
}

// Request returns the request for the leader. Its field has one line of JSON, and then the batches.
func (l Load) Request() *kmsg.WriteTxnMarkersRequest {
	header, _ := json.Marshal(l) // it has only strings and integers
	req := kmsg.NewPtrWriteTxnMarkersRequest()
	req.UnknownTags.Set(LoadTag, slices.Concat(header, []byte{'\n'}, l.Batches))
	return req
}

// maxLoadHeaderBytes limits the line of JSON.
const maxLoadHeaderBytes = 4096

// LoadIn returns false if a request has no Load that can be read.
func LoadIn(req *kmsg.WriteTxnMarkersRequest) (l Load, ok bool) {
	field, _ := apis.FindTag(&req.UnknownTags, LoadTag)
	header, batches, found := bytes.Cut(field, []byte{'\n'})
	if !found || len(header) > maxLoadHeaderBytes || json.Unmarshal(header, &l) != nil {
		return Load{}, false
	}
	l.Batches = batches
	return l, true
}

// Response returns the response that carries the answer.
func (l Loaded) Response() *kmsg.WriteTxnMarkersResponse {
	field, _ := json.Marshal(l) // it has only strings and integers
	resp := kmsg.NewPtrWriteTxnMarkersResponse()
	resp.UnknownTags.Set(LoadTag, field)
	return resp
}

// LoadedIn returns false for the response of a broker that does not know LoadTag.
func LoadedIn(resp *kmsg.WriteTxnMarkersResponse) (l Loaded, ok bool) {
	field, found := apis.FindTag(&resp.UnknownTags, LoadTag)
	ok = found && json.Unmarshal(field, &l) == nil
	return l, ok
}
