package memory

import (
	"maps"
	"slices"
	"strings"
)

const (
	maxFamilies  = 1000
	maxNameBytes = 200
	// wildcard stands for the part of a name that a program has made up.
	wildcard = "*"
)

// Families sums up names that differ only in numbers and random parts. The memory seldom goes to one large group, but to
// an application that takes a new name at each start.
type Families map[string]Holder

// Add counts one name.
func (f Families) Add(name string, sizeBytes int) {
	if len(name) > maxNameBytes {
		name = strings.ToValidUTF8(name[:maxNameBytes], "") + wildcard
	}
	f.add(familyOf(name), Holder{Name: name, Count: 1, SizeBytes: int64(sizeBytes)})
}

// Merge adds all that others has counted.
func (f Families) Merge(others Families) {
	for family, h := range others {
		f.add(family, h)
	}
}

// Holders returns the families. One with a single member has the name of that.
func (f Families) Holders() []Holder { return slices.Collect(maps.Values(f)) }

func (f Families) add(family string, h Holder) {
	if _, isKnown := f[family]; !isKnown && len(f) >= maxFamilies {
		family = wildcard
	}
	if old, isKnown := f[family]; isKnown {
		h = Holder{Name: family, Count: old.Count + h.Count, SizeBytes: old.SizeBytes + h.SizeBytes}
	}
	f[family] = h
}

// familyOf cuts a name at its first word that looks made up.
func familyOf(name string) string {
	const digits, separators = "0123456789", "-_.:/ "
	for start := 0; start < len(name); {
		word := name[start:]
		if end := strings.IndexAny(word, separators); end >= 0 {
			word = word[:end]
		}
		stem := strings.TrimRight(word, digits)
		isHexadecimal := strings.Trim(word, digits+"abcdefABCDEF") == ""
		switch {
		case !strings.ContainsAny(word, digits):
		case isHexadecimal && len(word) > 3:
			return name[:start] + wildcard
		case !strings.ContainsAny(stem, digits):
			return name[:start] + stem + wildcard
		case len(word) > 4: // not k8s or b2b
			return name[:start] + wildcard
		}
		start += len(word) + 1
	}
	return name
}
