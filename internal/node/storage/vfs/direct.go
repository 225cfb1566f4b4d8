package vfs

import (
	"errors"
	"unsafe"
)

// SetDirect makes the writes to f bypass the page cache, or use it again. That saves a copy and the
// work of writing back, which is worth it for a file that is fsynced at once and not read. The memory
// (see Aligned), the position and the length of a direct write must be multiples of the disk's block
// size, or it fails with EINVAL. Sync is needed as before. Many file systems cannot do it.
func SetDirect(f File, on bool) error {
	fd, ok := f.Fd()
	if !ok {
		return errors.ErrUnsupported
	}
	return setDirect(fd, on)
}

// Aligned returns n bytes whose address is a multiple of alignment.
func Aligned(n, alignment int) []byte {
	b := make([]byte, n+alignment)
	skip := alignment - int(uintptr(unsafe.Pointer(unsafe.SliceData(b)))%uintptr(alignment))
	return b[skip : skip+n]
}
