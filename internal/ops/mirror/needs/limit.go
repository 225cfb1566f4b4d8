package needs

import (
	"slices"
	"strconv"
	"strings"
)

// brokerLimit is a setting of brokers that can refuse a client. The table of settings marks those, and limits_table.go
// is generated from it.
type brokerLimit struct {
	name    string
	refuses refusal
	remedy  remedy
	// widest is the value of an ifNarrowed that refuses nobody.
	widest string
}

// refusal says which value refuses a client that another value serves.
type refusal int

const (
	ifLower refusal = iota
	ifHigher
	ifOff
	ifLacking
	ifOther
	ifNarrowed
)

// remedy says how Tidemark gets another value.
type remedy int

const (
	byRestart remedy = iota
	atRunTime
	notServed // it stores the setting, and does not obey it
)

// isStricter reports whether a value can refuse a client that another serves. A number that cannot be read may.
func (l brokerLimit) isStricter(value, than string) bool {
	switch l.refuses {
	case ifLower:
		return mayBeLess(value, than)
	case ifHigher:
		return mayBeLess(than, value)
	case ifOff:
		return strings.EqualFold(than, "true") && !strings.EqualFold(value, "true")
	case ifLacking:
		have := elementsOf(value)
		return slices.ContainsFunc(elementsOf(than), func(e string) bool { return !slices.Contains(have, e) })
	case ifNarrowed:
		return !strings.EqualFold(value, than) && !strings.EqualFold(value, l.widest)
	}
	return value != than
}

func mayBeLess(a, b string) bool {
	x, errA := strconv.ParseInt(a, 10, 64)
	y, errB := strconv.ParseInt(b, 10, 64)
	if errA != nil || errB != nil {
		return a != b
	}
	return x < y
}

// elementsOf returns the elements of a list in one spelling. Kafka 3 names its assignors by their classes.
func elementsOf(list string) []string {
	elements := strings.FieldsFunc(strings.ToLower(list), func(r rune) bool { return r == ',' || r == ' ' })
	for i, e := range elements {
		if class, isBuiltIn := strings.CutPrefix(e, "org.apache.kafka.coordinator.group.assignor."); isBuiltIn {
			elements[i] = strings.TrimSuffix(class, "assignor")
		}
	}
	return elements
}
