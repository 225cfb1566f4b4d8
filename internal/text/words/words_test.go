package words

import (
	"testing"
	"time"
)

func TestWords(t *testing.T) {
	for _, c := range [][2]string{
		{Count(0), "0"}, {Count(999), "999"}, {Count(1402), "1,402"}, {Count(-1234567), "-1,234,567"},
		{Of(1, "record"), "1 record"}, {Of(0, "record"), "0 records"}, {Of(2, "batch"), "2 batches"}, {Of(2, "directory"), "2 directories"},
		{Bytes(5), "5 B"}, {Bytes(1536), "1.5 KiB"}, {Bytes(1 << 20), "1.0 MiB"}, {Bytes(1<<20 - 1), "1.0 MiB"}, {Bytes(300 << 30), "300 GiB"},
		{Rate(0), "0"}, {Rate(0.01), "< 0.1"}, {Rate(0.44), "0.4"}, {Rate(2), "2"}, {Rate(12.4), "12"}, {Rate(3400), "3,400"},
		{Time(-1), "0 s"}, {Time(20 * time.Millisecond), "20 ms"}, {Time(100 * time.Second), "100 s"}, {Time(4 * time.Minute), "4 min"},
		{Time(200 * time.Minute), "3 h 20 min"}, {Time(3 * time.Hour), "3 h"}, {Time(30 * time.Hour), "30 h"}, {Time(72 * time.Hour), "3 days"},
	} {
		if c[0] != c[1] {
			t.Errorf("got %q, want %q", c[0], c[1])
		}
	}
}

func TestShell(t *testing.T) {
	for in, want := range map[string]string{"billing-2.eu": "billing-2.eu", "": "''", "a;reboot": "'a;reboot'", "it's": `'it'\''s'`} {
		if got := Shell(in); got != want {
			t.Errorf("Shell(%q) = %s, want %s", in, got, want)
		}
	}
}
