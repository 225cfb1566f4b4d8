package unmap

import (
	"slices"
	"testing"
)

// TestOnlyUnchangedPagesOfTheBinaryAreGivenBack: any other page would lose what it holds.
func TestOnlyUnchangedPagesOfTheBinaryAreGivenBack(t *testing.T) {
	smaps := ""
	for _, m := range [][3]string{
		{"1000-2000 r-xp 00000000 fe:00 77 /opt/my tools/tidemark (deleted)", "0", "0"},
		{"2000-3000 r--p 00001000 fe:00 77 /opt/my tools/tidemark (deleted)", "0", "0"},
		{"3000-4000 r--p 00002000 fe:00 77 relocated", "4", "0"},
		{"4000-5000 r--p 00003000 fe:00 77 relocated and swapped out", "0", "4"},
		{"5000-6000 rw-p 00004000 fe:00 77 data", "0", "0"},
		{"6000-7000 r--p 00000000 fe:00 78 another file", "0", "0"},
		{"7000-8000 r-xp 00000000 00:00 0", "0", "0"},
	} {
		smaps += m[0] + "\nRss: 4 kB\nAnonymous: " + m[1] + " kB\nSwap: " + m[2] + " kB\nVmFlags: rd ex mr mw me\n"
	}
	want := []mapping{{0x1000, 0x2000, "fe:00 77"}, {0x2000, 0x3000, "fe:00 77"}}
	if got := cleanMappings(smaps, 0x1800); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if got := cleanMappings(smaps, 0x7800); len(got) > 0 {
		t.Errorf("code that no file backs: got %v", got)
	}
}
