package desired

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/internal/text/moment"
	"github.com/tidemark-io/tidemark/internal/text/pattern"
)

var (
	// numberText has bounds, so that no number takes long to expand.
	numberText = pattern.Lazy(`^[-+]?\d[\d_]{0,39}(\.\d{0,40})?([eE][-+]?\d{1,2})?$`)
	sizeText   = pattern.Lazy(`^(\d{1,19}(?:\.\d{1,9})?) ?(?:([kKMGT])(iB?|B)|B)$`)
	// grouped is a number with dots between its thousands, or with three decimals. Nobody can tell which.
	grouped = pattern.Lazy(`^\d{1,3}\.\d{3}$`)
)

// plainNumber writes a whole number in plain digits, such as 604_800_000, or 6.048e+08 as Helm writes it. It returns
// other text as it is.
func plainNumber(text string) string {
	if !numberText().MatchString(text) || grouped().MatchString(text) {
		return text
	}
	n, ok := new(big.Rat).SetString(strings.ReplaceAll(text, "_", ""))
	if !ok || !n.IsInt() {
		return text
	}
	// Kafka's "no limit" is the largest int64. Helm keeps numbers as floats, which rounds that one up.
	if rounded, _ := n.Float64(); !n.Num().IsInt64() && rounded == 1<<63 {
		return strconv.FormatInt(math.MaxInt64, 10)
	}
	return n.Num().String()
}

// settingValue returns the value of a topic's setting as Kafka takes it. The end of the name tells the unit.
func settingValue(name, text string) (string, error) {
	text = strings.TrimSpace(text)
	unit := name[strings.LastIndexByte(name, '.')+1:]
	if !slices.Contains([]string{"ms", "bytes", "messages", "replicas"}, unit) {
		return text, nil
	}
	text = plainNumber(text)
	switch _, err := strconv.ParseInt(text, 10, 64); {
	case err == nil:
		return text, nil
	case unit == "ms" && !numberText().MatchString(text):
		return milliseconds(text)
	case unit == "bytes":
		return sizeInBytes(text)
	}
	return "", fmt.Errorf("%q is no whole number of at most 19 digits", text)
}

func milliseconds(text string) (string, error) {
	d, err := moment.ParseDuration(text)
	switch {
	case err != nil:
		return "", err
	case d < 0:
		return "", errors.New("a duration is not negative; for no limit, write -1")
	case d%time.Millisecond != 0:
		return "", fmt.Errorf("%q is no whole number of milliseconds", text)
	}
	return strconv.FormatInt(d.Milliseconds(), 10), nil
}

func sizeInBytes(text string) (string, error) {
	m := sizeText().FindStringSubmatch(text)
	if m == nil {
		return "", fmt.Errorf("%q is no size; write a number of bytes, or one such as 512MiB or 10GB", text)
	}
	size, _ := new(big.Rat).SetString(m[1])
	base := big.NewRat(1000, 1)
	if strings.HasPrefix(m[3], "i") {
		base = big.NewRat(1024, 1)
	}
	for range slices.Index([]string{"", "K", "M", "G", "T"}, strings.ToUpper(m[2])) {
		size.Mul(size, base)
	}
	if !size.IsInt() || !size.Num().IsInt64() {
		return "", fmt.Errorf("%q is no whole number of bytes, or too large", text)
	}
	return size.Num().String(), nil
}

// readable is the reverse of settingValue for durations of whole seconds.
func readable(name, value string) string {
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil || !strings.HasSuffix(name, ".ms") || n <= 0 || n%1000 != 0 || n > math.MaxInt64/int64(time.Millisecond) {
		return value
	}
	return moment.FormatDuration(time.Duration(n) * time.Millisecond)
}

// sameValue reports whether two values of a setting mean the same. A cluster does not describe a value as it was set,
// but as it has understood it: 1 may come back as 1.0, and True as true.
func sameValue(a, b string) bool { return meaning(a) == meaning(b) }

func meaning(value string) string {
	items := strings.Split(value, ",")
	for i, item := range items {
		item = strings.TrimSpace(item)
		if n, err := strconv.ParseInt(item, 10, 64); err == nil {
			item = strconv.FormatInt(n, 10)
		} else if f, err := strconv.ParseFloat(item, 64); err == nil {
			item = strconv.FormatFloat(f, 'f', -1, 64)
		} else if strings.EqualFold(item, "true") || strings.EqualFold(item, "false") {
			item = strings.ToLower(item)
		}
		items[i] = item
	}
	slices.Sort(items)
	return strings.Join(slices.Compact(items), ",")
}
