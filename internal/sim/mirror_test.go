package sim

import "testing"

func TestMirrorsKeepWhatTheyHaveCopied(t *testing.T) {
	sum := runSeeds(t, RunMirrors, *seeds/20)
	t.Logf("%+v", sum.Mirrors)
	if m := sum.Mirrors; *oneSeed == 0 && (m.Copied == 0 || m.Holds == 0 || m.Restarts == 0 || m.Late == 0) {
		t.Error("too little has happened to prove anything")
	}
}
