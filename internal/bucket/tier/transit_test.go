package tier

import "testing"

func TestTheKeyOfAReplicationPack(t *testing.T) {
	const want = "c/transit/2/1700000000000-00000000000000ff"
	if got := TransitFolderOf("c", 2) + (TransitID{TimeMs: 1_700_000_000_000, Random: 255}).String(); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func FuzzParseTransitID(f *testing.F) {
	for _, name := range []string{"1700000000000-00000000000000ff", "1-2", "1700000000000-00000000000000ff.tmp"} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		if id, ok := ParseTransitID(name); ok && id.String() != name {
			t.Errorf("%q is taken for the pack %v", name, id)
		}
	})
}
