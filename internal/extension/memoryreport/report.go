package memoryreport

import (
	"fmt"
	"strings"

	"github.com/tidemark-io/tidemark/internal/extension/jsonfield"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// Tag is the tagged field of DescribeLogDirs with a Shortage. A client that wants to know puts the empty field into its
// request.
const Tag = 10_067

const maxReportBytes = 64 << 10

// Shortage is the state of a node that has used most of its budget for what it must remember.
type Shortage struct {
	UsedBytes int64 `json:"used_bytes"`
	MaxBytes  int64 `json:"max_bytes"`
	// Uses has the largest first.
	Uses []Use `json:"uses"`
}

// Use is a kind of thing that takes memory, such as "groups".
type Use struct {
	Name      string `json:"use"`
	SizeBytes int64  `json:"bytes"`
	// Refusals counts since the node's start.
	Refusals int64    `json:"refusals"`
	Largest  []Holder `json:"largest,omitempty"`
}

// Holder has Count things of a use. It is a topic, an address, or a name in which * stands for any ending.
type Holder struct {
	Name      string `json:"name"`
	Count     int64  `json:"count"`
	SizeBytes int64  `json:"bytes"`
}

// remedies need no restart.
var remedies = map[string]string{
	"partitions": "delete unused topics, or move replicas to other brokers",
	"groups": "delete unused ones (tidemark group delete NAME...), or shorten the time for which every stopped group keeps its offsets " +
		"(tidemark config set --cluster offsets.retention.minutes=...)",
	"transactional_ids": "let idle ones expire sooner (tidemark config set --cluster transactional.id.expiration.ms=...)",
	"producers":         "reuse them, or shorten their protection against duplicates (tidemark config set --cluster producer.id.expiration.ms=...)",
	"connections":       "close idle clients, or limit them (tidemark config set --cluster max.connections.per.ip=...)",
}

// String returns sentences about a node, without the subject of the first. They leave out uses of less than a tenth.
func (s Shortage) String() string {
	sentences := []string{fmt.Sprintf("is short of memory: what it must remember takes %s, and beyond %s it refuses what is new",
		words.Bytes(s.UsedBytes), words.Bytes(s.MaxBytes))}
	var refusals int64
	for _, u := range s.Uses {
		refusals += u.Refusals
	}
	if refusals > 0 {
		sentences[0] += fmt.Sprintf(" (%s since its start)", words.Of(refusals, "time"))
	}
	return strings.Join(append(append(sentences, s.LargestUses()...), "Or give the node more memory"), ". ")
}

// LargestUses has a sentence, with the remedy, for each use that takes at least a tenth.
func (s Shortage) LargestUses() (sentences []string) {
	for _, u := range s.Uses {
		if u.SizeBytes >= s.UsedBytes/10 {
			sentences = append(sentences, u.sentence())
		}
	}
	return sentences
}

func (u Use) sentence() string {
	text := fmt.Sprintf("Its %s take %s", strings.ReplaceAll(u.Name, "_", " "), words.Bytes(u.SizeBytes))
	var holders []string
	for _, h := range u.Largest {
		if h.SizeBytes >= u.SizeBytes/100 {
			holders = append(holders, fmt.Sprintf("%s of %q with %s", words.Count(h.Count), h.Name, words.Bytes(h.SizeBytes)))
		}
	}
	if len(holders) > 0 {
		text += " (" + strings.Join(holders, ", ") + ")"
	}
	if remedy, isKnown := remedies[u.Name]; isKnown {
		text += ": " + remedy
	}
	return text
}

// Encode returns the value of Tag.
func Encode(s Shortage) []byte { return jsonfield.Encode(s) }

// Parse reads the value of Tag.
func Parse(b []byte) (s Shortage, ok bool) {
	ok = jsonfield.Decode("it", b, maxReportBytes, &s) == nil
	return s, ok
}
