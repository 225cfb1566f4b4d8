package vfs

import (
	"errors"
	"path/filepath"
	"testing"
)

// A hole has no page until somebody reads it, on any file system.
func TestThePageCacheIsSeenAndAPrefetchReadsNoFurther(t *testing.T) {
	const writtenBytes, sizeBytes = 4 << 20, 64 << 20
	f, err := OS().Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	_, err = f.WriteAt(make([]byte, writtenBytes), 0)
	if err := errors.Join(err, f.Truncate(sizeBytes)); err != nil {
		t.Fatal(err)
	}
	if first := FirstUncached(f, 1, sizeBytes); first != writtenBytes {
		t.Fatalf("the first byte without a page is %d", first)
	}
	Prefetch(f, writtenBytes, writtenBytes+(1<<20))
	if first := FirstUncached(f, writtenBytes+(4<<20), sizeBytes); first != writtenBytes+(4<<20) {
		t.Errorf("the kernel has read ahead to %d", first)
	}
	if err := f.WriteRange(1, writtenBytes); err != nil {
		t.Error(err)
	}
}
