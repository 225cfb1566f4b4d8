package consume

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/cli/app"
)

// FuzzParseFormat checks that any format can be parsed or is rejected, and that escaped text is printed as it is.
// test/conformance compares the verbs with kcat.
func FuzzParseFormat(f *testing.F) {
	for _, format := range []string{`%k:%s\n`, `\x41\101\9%`, `\%%\x`, "\xff%é"} {
		f.Add(format)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if format, err := parseFormat(text, app.Kcat); err == nil {
			format(nil, &kgo.Record{})
		}
		format, err := parseFormat(strings.NewReplacer("%", "%%", `\`, `\\`).Replace(text), app.Kcat)
		if err != nil || string(format(nil, &kgo.Record{})) != text {
			t.Errorf("%q is not printed as it is: %v", text, err)
		}
	})
}
