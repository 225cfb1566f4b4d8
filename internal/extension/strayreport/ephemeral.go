package strayreport

import "github.com/tidemark-io/tidemark/internal/extension/jsonfield"

// EphemeralTag is the tagged field of DescribeLogDirs in which a broker names its directories that end with its
// container. A client that wants to know puts the empty field into its request.
const EphemeralTag = 10_049

// maxEphemeralBytes has room for hundreds of directories.
const maxEphemeralBytes = 256 << 10

// Ephemeral is a data directory, or that of the metadata log, which the broker's next container will not have.
type Ephemeral struct {
	Path string `json:"path"`
	// Place is a text for people, such as "the container's own layer".
	Place string `json:"place"`
}

// EncodeEphemeral returns the value of EphemeralTag (docs/formats/wire.md).
func EncodeEphemeral(dirs []Ephemeral) []byte { return jsonfield.Encode(dirs) }

// ParseEphemeral reads the value of EphemeralTag.
func ParseEphemeral(b []byte) (dirs []Ephemeral, ok bool) {
	if jsonfield.Decode("it", b, maxEphemeralBytes, &dirs) != nil {
		return nil, false
	}
	return dirs, true
}
