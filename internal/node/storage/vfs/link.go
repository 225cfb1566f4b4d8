package vfs

import (
	"errors"
	"os"
)

// Link gives an open file a second name, a hard link. The file must still have the name that it was opened with. Some
// file systems cannot do it.
func Link(f File, name string) error {
	if _, ok := f.Fd(); !ok {
		return errors.ErrUnsupported
	}
	defer EndCall(f, BeginCall(f, "a link"))
	return os.Link(f.Name(), name)
}
