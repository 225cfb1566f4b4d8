package quorum

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

func TestAVoterThatHasRemovedItselfStillWantsItsVoteAfterAPowerCut(t *testing.T) {
	for _, wasVoter := range []bool{false, true} {
		disk := vfs.NewMem()
		if _, err := BeginReplacing(disk, "/", wasVoter); err != nil {
			t.Fatal(err)
		}
		disk = disk.CrashClone(vfs.CrashOptions{})
		if wants, err := BeginReplacing(disk, "/", false); wants != wasVoter || err != nil {
			t.Errorf("it was a voter: %t, and wants a vote: %t, %v", wasVoter, wants, err)
		}
		if notes, err := Replaced(disk, "/"); len(notes) != 1 {
			t.Errorf("%v wait for their removal: %v", notes, err)
		}
	}
}
