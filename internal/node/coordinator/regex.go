package coordinator

import (
	"fmt"
	"regexp"
	"regexp/syntax"
)

// A short expression, such as (a?){1000} repeated several times, can compile to
// gigabytes. With these limits, matching one topic name takes at most 0.1 s. A list of
// hundreds of topic names stays within them.
const (
	maxRegexBytes = 16 << 10 // it must also fit the key of a record, which holds 32 KiB
	maxRegexSize  = 20_000   // approximate number of instructions after compiling
)

// CompileRegex compiles a client's expression in RE2 syntax. It matches whole names only.
func CompileRegex(expression string) (*regexp.Regexp, error) {
	if len(expression) > maxRegexBytes {
		return nil, fmt.Errorf("it has %d bytes, more than %d: use names, or a shorter expression", len(expression), maxRegexBytes)
	}
	// Parse the expression without the anchors first. "a)|(b" is invalid, but would
	// become valid inside the parentheses below.
	tree, err := syntax.Parse(expression, syntax.Perl)
	if err != nil {
		return nil, err
	}
	if size := regexSize(tree); size > maxRegexSize {
		return nil, fmt.Errorf("it has %d steps once its repetitions are written out, more than %d: use * or + in place of large counts", size, maxRegexSize)
	}
	if whole, err := regexp.Compile(`^(?:` + expression + `)$`); err == nil {
		return whole, nil
	}
	// The expression is valid by itself. So it ends in a quotation, which \Q has begun, and which has taken in the ")$".
	return regexp.Compile(`^(?:` + expression + `\E)$`)
}

// regexSize returns approximately how many instructions an expression compiles to.
func regexSize(re *syntax.Regexp) int {
	size := 1 + len(re.Rune)
	if re.Op == syntax.OpCharClass {
		size = 1
	}
	for _, sub := range re.Sub {
		size += regexSize(sub)
	}
	if re.Op == syntax.OpRepeat {
		size *= max(re.Min, re.Max, 1)
	}
	return size
}
