package strayreport

import (
	"strings"

	"github.com/tidemark-io/tidemark/internal/extension/jsonfield"
)

// UnservedTag is the tagged field of DescribeLogDirs in which a broker lists its replicas that have no log, or lack
// records before their end. The metadata may call them in sync. A client that wants to know puts the empty field into
// its request.
const UnservedTag = 10_042

const (
	// MaxUnserved is how many replicas a broker lists.
	MaxUnserved = 100
	// maxCauseBytes is where a cause is cut.
	maxCauseBytes = 1500
	// maxUnservedBytes has room for so many causes, even if JSON escapes each byte.
	maxUnservedBytes = 1 << 20
)

// Unserved is a replica that cannot serve all records of its partition.
type Unserved struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	// HasLog is set if only some records are missing or damaged.
	HasLog bool `json:"has_log"`
	// Cause is a text for people, with the remedy.
	Cause string `json:"cause"`
}

// EncodeUnserved returns the value of UnservedTag (docs/formats/wire.md), with the first MaxUnserved replicas.
func EncodeUnserved(all []Unserved) []byte {
	var listed []Unserved
	for _, u := range all[:min(len(all), MaxUnserved)] {
		u.Cause = strings.ToValidUTF8(u.Cause[:min(len(u.Cause), maxCauseBytes)], "")
		listed = append(listed, u)
	}
	return jsonfield.Encode(listed)
}

// ParseUnserved reads the value of UnservedTag.
func ParseUnserved(b []byte) (all []Unserved, ok bool) {
	if jsonfield.Decode("it", b, maxUnservedBytes, &all) != nil || len(all) > MaxUnserved {
		return nil, false
	}
	return all, true
}
