package strayreport

import (
	"strings"

	"github.com/tidemark-io/tidemark/internal/extension/jsonfield"
)

// BucketTag is the tagged field of DescribeLogDirs in which a broker tells that it has not found the bucket of its
// cluster. Nothing else shows that for a broker that only follows, or whose tiered topics are idle. A client that wants
// to know puts the empty field into its request.
const BucketTag = 10_043

// maxBucketFaultBytes has room for a cause of maxCauseBytes, even if JSON escapes each byte.
const maxBucketFaultBytes = 16 << 10

// BucketFault is the result of a broker's last look for the bucket marker, if that has failed.
type BucketFault struct {
	// Wrong means that the store has answered, and lacks the marker. Otherwise the store has failed.
	Wrong bool `json:"wrong"`
	// Cause is a text for people.
	Cause string `json:"cause"`
}

// Encode returns the value of BucketTag (docs/formats/wire.md).
func (f BucketFault) Encode() []byte {
	f.Cause = strings.ToValidUTF8(f.Cause[:min(len(f.Cause), maxCauseBytes)], "")
	return jsonfield.Encode(f)
}

// ParseBucketFault reads the value of BucketTag.
func ParseBucketFault(b []byte) (f BucketFault, ok bool) {
	if jsonfield.Decode("it", b, maxBucketFaultBytes, &f) != nil {
		return BucketFault{}, false
	}
	return f, true
}
