package change

import (
	"os"
	"syscall"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// A child process has copies of all descriptors from its fork until its exec.
func TestCloseFreesAChangeAlthoughAChildHasItsDescriptor(t *testing.T) {
	path := testkit.WriteFile(t, planFile, nil)
	lock := func() *os.File {
		f, err := os.Open(path)
		if err == nil {
			err = syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		}
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	c := &Change{lock: lock()}
	copied, err := syscall.Dup(int(c.lock.Fd()))
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(copied)
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	lock().Close()
}
