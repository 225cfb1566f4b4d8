package schemas

import (
	"regexp"
	"regexp/syntax"
)

const (
	maxPatternBytes = 1000
	// maxPatternSize limits a compiled pattern. One of a few bytes, such as (a…z){1000}, can have a million instructions.
	maxPatternSize = 100_000
	// stepsPerPattern is what compiling costs, beside one step for each instruction.
	stepsPerPattern = 1000
)

// jsonPattern is a compiled pattern, with about the number of its instructions.
type jsonPattern struct {
	compiled *regexp.Regexp // nil if Go cannot compile it, or it is too large
	size     int
}

// matches reports whether a pattern is found in a text. supported is false if that cannot be said.
func (c *jsonComparison) matches(pattern, text string) (found, supported bool) {
	const bytesPerStep = 100 // in the worst case, each instruction looks at each byte
	p, known := c.patterns[pattern]
	if !known {
		p = c.compile(pattern)
		c.patterns[pattern] = p
	}
	if p.compiled == nil || !c.spend(p.size*len(text)/bytesPerStep) {
		return false, false
	}
	return p.compiled.MatchString(text), true
}

func (c *jsonComparison) compile(pattern string) (p jsonPattern) {
	if len(pattern) > maxPatternBytes || !c.spend(stepsPerPattern) {
		return p
	}
	parsed, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return p
	}
	p.size = patternSize(parsed)
	if p.size <= maxPatternSize && c.spend(p.size) {
		p.compiled, _ = regexp.Compile(pattern)
	}
	return p
}

func patternSize(parsed *syntax.Regexp) int {
	const classRunesPerInstruction = 32
	size := 1 + len(parsed.Rune)
	if parsed.Op == syntax.OpCharClass {
		size = 1 + len(parsed.Rune)/classRunesPerInstruction
	}
	for _, sub := range parsed.Sub {
		size += patternSize(sub)
	}
	if parsed.Op == syntax.OpRepeat {
		size *= max(1, parsed.Min, parsed.Max)
	}
	return size
}
