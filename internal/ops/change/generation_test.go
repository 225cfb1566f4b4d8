package change

import "testing"

// The values are those of Kafka's UtilsTest, of zlib, and of the FNV test suite.
func TestPartitionersPlaceKeysAsTheirClientsDo(t *testing.T) {
	const n = 1000
	for name, want := range map[string]int{"murmur2": (-790332482 & 0x7fffffff) % n, "crc32": 0x9ef61f95 % n, "fnv1a": (1<<32 - 0xbf9cf968) % n} {
		if got := partitioners()[name]([]byte("foobar"), n); got != want {
			t.Errorf("%s: partition %d, want %d", name, got, want)
		}
	}
}
