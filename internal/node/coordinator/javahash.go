package coordinator

import "unicode/utf16"

// JavaHash is Java's String.hashCode: over UTF-16 units, in 32-bit arithmetic.
func JavaHash(s string) int32 {
	var h int32
	for _, r := range s {
		if r > 0xffff {
			hi, lo := utf16.EncodeRune(r)
			h = 31*(31*h+hi) + lo
			continue
		}
		h = 31*h + r
	}
	return h
}
