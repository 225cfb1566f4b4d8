package machine

import (
	"strings"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// renameFollower lets each writable file report its present path, and not the one with which it was opened. The faults
// of a disk look a file up by that path, for example to learn whether space is reserved for it.
type renameFollower struct {
	vfs.FS
	open map[*followedFile]bool
}

func followRenames(files vfs.FS) *renameFollower {
	return &renameFollower{FS: files, open: map[*followedFile]bool{}}
}

func (r *renameFollower) Create(name string) (vfs.File, error) { return r.follow(r.FS.Create(name)) }

func (r *renameFollower) OpenReadWrite(name string, create bool) (vfs.File, error) {
	return r.follow(r.FS.OpenReadWrite(name, create))
}

func (r *renameFollower) follow(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	followed := &followedFile{File: f, path: f.Name(), follower: r}
	r.open[followed] = true
	return followed, nil
}

// Rename also follows the files in a directory.
func (r *renameFollower) Rename(from, to string) error {
	if err := r.FS.Rename(from, to); err != nil {
		return err
	}
	for f := range r.open {
		if rest, isBelow := strings.CutPrefix(f.path, from); isBelow && (rest == "" || rest[0] == '/') {
			f.path = to + rest
		}
	}
	return nil
}

type followedFile struct {
	vfs.File
	path     string
	follower *renameFollower
}

func (f *followedFile) Name() string { return f.path }

func (f *followedFile) Close() error {
	delete(f.follower.open, f)
	return f.File.Close()
}
