package strayreport

import (
	"strings"

	"github.com/tidemark-io/tidemark/internal/extension/jsonfield"
)

// PackTag is the tagged field of DescribeLogDirs in which a broker tells that replication through the bucket has failed
// lately. A client that wants to know puts the empty field into its request.
const PackTag = 10_211

// PackFault is the last such failure.
type PackFault struct {
	// Resumed means that the bucket works again. Otherwise the broker replicates directly.
	Resumed bool `json:"resumed"`
	// Cause is a text for people.
	Cause string `json:"cause"`
}

// Encode returns the value of PackTag (docs/formats/wire.md).
func (f PackFault) Encode() []byte {
	f.Cause = strings.ToValidUTF8(f.Cause[:min(len(f.Cause), maxCauseBytes)], "")
	return jsonfield.Encode(f)
}

// ParsePackFault reads the value of PackTag.
func ParsePackFault(b []byte) (f PackFault, ok bool) {
	if jsonfield.Decode("it", b, maxBucketFaultBytes, &f) != nil {
		return PackFault{}, false
	}
	return f, true
}
