package config

import (
	"math"
	"regexp"
	"strconv"
	"strings"
)

var isoDuration = regexp.MustCompile(`^by_duration:P(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:\.\d+)?)S)?)?$`)

// ResetAgeMs returns the duration of a share.auto.offset.reset such as by_duration:PT6H, or false if it has
// another form.
func ResetAgeMs(reset string) (int64, bool) {
	parts := isoDuration.FindStringSubmatch(reset)
	if parts == nil || strings.HasSuffix(reset, "P") || strings.HasSuffix(reset, "T") {
		return 0, false
	}
	ms := 0.0
	for i, unitMs := range []float64{86_400_000, 3_600_000, 60_000, 1000} {
		n, _ := strconv.ParseFloat(parts[i+1], 64) // 0 for a part that is missing
		ms += n * unitMs
	}
	return int64(min(ms, math.MaxInt64/2)), true
}
