package pattern

import (
	"regexp"
	"sync"
)

// Lazy is regexp.MustCompile for a variable of a package.
func Lazy(expr string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expr) })
}
