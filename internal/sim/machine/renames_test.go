package machine

import (
	"errors"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

func TestAnOpenFileReportsItsPresentPath(t *testing.T) {
	files := followRenames(vfs.NewMem())
	if err := errors.Join(files.MkdirAll("/a-1"), files.MkdirAll("/a-10")); err != nil {
		t.Fatal(err)
	}
	renamed, err := files.Create("/a-1/0.log.cleaned")
	if err != nil {
		t.Fatal(err)
	}
	neighbour, err := files.OpenReadWrite("/a-10/0.log", true)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(files.Rename("/a-1/0.log.cleaned", "/a-1/0.log"), files.Rename("/a-1", "/b-1")); err != nil {
		t.Fatal(err)
	}
	if renamed.Name() != "/b-1/0.log" || neighbour.Name() != "/a-10/0.log" {
		t.Errorf("the files are %s and %s", renamed.Name(), neighbour.Name())
	}
}
