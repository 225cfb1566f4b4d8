package strayreport

import (
	"fmt"

	"github.com/tidemark-io/tidemark/internal/extension/jsonfield"
)

// DifferencesTag is the tagged field of DescribeLogDirs in which a broker tells why it deletes nothing: its clock or
// some of its settings are not those of most brokers. A client that wants to know puts the empty field into its request.
const DifferencesTag = 10_061

const maxDifferencesBytes = 64 << 10

// Clock stands for the broker's clock in the place of a setting. Its values are times in the format of RFC 3339.
const Clock = "clock"

// Difference is a value by which a broker deletes and compacts nothing, because it is not that of the majority.
type Difference struct {
	Setting string `json:"setting"`
	Value   string `json:"value"`
	// Majority is empty if no value is known that more than half of the brokers have.
	Majority string `json:"majority,omitempty"`
}

// String returns a sentence about a broker, with the remedy and without its subject.
func (d Difference) String() string {
	cause, fix := d.Setting, "give all brokers the same value"
	if d.Setting == Clock {
		cause, fix = "its clock", "set the clocks right"
	}
	others := "most brokers have " + d.Majority
	if d.Majority == "" {
		others = "no majority of the brokers confirms that"
		fix += ", and start or unregister brokers that are down"
	}
	return fmt.Sprintf("deletes and compacts nothing by %s, which is %s, while %s: %s", cause, d.Value, others, fix)
}

// EncodeDifferences returns the value of DifferencesTag (docs/formats/wire.md).
func EncodeDifferences(all []Difference) []byte { return jsonfield.Encode(all) }

// ParseDifferences reads the value of DifferencesTag.
func ParseDifferences(b []byte) (all []Difference, ok bool) {
	if jsonfield.Decode("it", b, maxDifferencesBytes, &all) != nil {
		return nil, false
	}
	return all, true
}
