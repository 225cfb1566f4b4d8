package match

import (
	"bytes"
	"hash/maphash"

	"github.com/tidemark-io/tidemark/internal/client/ledger"
)

// values has two hashes for each key of a cache, in the place of a position: of its value as it is
// written, and of its plain form.
type values struct {
	keys *table
	seed maphash.Seed
	some bool // some value is not empty
}

// ambiguous is the state of a key for which the cache has several values.
const ambiguous = used << 1

func (v *values) hash(text []byte) uint32 { return uint32(maphash.Bytes(v.seed, text)) >> 1 } // so never nowhere

func (v *values) add(key, value []byte) error {
	s, err := v.keys.add(key, used)
	if err != nil {
		return err
	}
	hashes := [2]uint32{v.hash(value), v.hash(ledger.Plain(value))}
	if s.at != nowhere && s.at[1] != hashes[1] {
		s.state |= ambiguous
	}
	s.at, v.some = hashes, v.some || len(value) > 0
	return nil
}

// differs reports whether the cache has the key with another value than a record. What the record
// has decides how they are compared: a text of JSON must be the same text, so "1.10" is not 1.1.
func (v *values) differs(key, value []byte) bool {
	s := v.keys.get(key)
	if s == nil {
		return false
	}
	if s.state&ambiguous != 0 {
		return true
	}
	if s.at[0] == v.hash(value) {
		return false
	}
	if trimmed := bytes.TrimSpace(value); bytes.HasPrefix(trimmed, []byte(`"`)) || string(trimmed) == "null" {
		text, ok := ledger.Scalar(trimmed)
		return !ok || s.at[0] != v.hash([]byte(text))
	}
	return s.at[1] != v.hash(ledger.Plain(value))
}
