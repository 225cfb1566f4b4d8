package coordinator

import "testing"

func TestAnExpressionMatchesWholeNames(t *testing.T) {
	for _, c := range []struct{ expression, match, other string }{
		{`a|b`, "b", "ab"},
		{`\Qa.b`, "a.b", "axb"},
		{`\Qa.b\E`, "a.b", "a.bc"},
		{`x|\Qa.b`, "x", "a.bc"},
		{`\Qa\`, `a\`, "a"},
		{`\Qa)$`, "a)$", "a"},
		{`a\\Q`, `a\Q`, "a"},
	} {
		re, err := CompileRegex(c.expression)
		if err != nil {
			t.Errorf("%s: %v", c.expression, err)
		} else if !re.MatchString(c.match) || re.MatchString(c.other) {
			t.Errorf("%s became %s, which should match %s and not %s", c.expression, re, c.match, c.other)
		}
	}
}
