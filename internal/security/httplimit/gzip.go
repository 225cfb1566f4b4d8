package httplimit

import (
	"net/http"
	"strconv"
	"strings"
)

// PrefersGzip decides as the Prometheus library does: gzip must weigh more than no compression.
func PrefersGzip(req *http.Request) bool {
	var packed, plain float64
	for coding := range strings.SplitSeq(strings.Join(req.Header.Values("Accept-Encoding"), ","), ",") {
		name, q, weighted := strings.Cut(strings.ReplaceAll(coding, " ", ""), ";q=")
		weight := 1.0
		if weighted {
			weight, _ = strconv.ParseFloat(q, 64) // 0 if it is no number
		}
		switch name {
		case "gzip":
			packed = max(packed, weight)
		case "identity", "*":
			plain = max(plain, weight)
		}
	}
	return packed > plain
}
