package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

const (
	binaryFile = "bin/tidemark"
	// buildCommand is also what the stages of the gate run, so they find the binary up to date and keep it.
	buildCommand = "make build-quick"
	buildLimit   = time.Hour
)

var errBinaryChanged = errors.New(binaryFile + " changed during the run, so the result is not recorded; run the command again, and do not build or commit meanwhile")

// binary is the program under test, as it was built for one attempt.
type binary struct {
	// file stays open, so that no later build can reuse its inode.
	file     *os.File
	contents string
}

// buildBinary builds in the environment of the tests, because the file that is already there may come from other code.
func (r *runner) buildBinary(ctx context.Context, log *os.File) (b binary, err error) {
	fmt.Fprintln(log, "$", r.build)
	err = r.execute(ctx, log, r.build, buildLimit)
	if ctx.Err() != nil {
		return b, errInterrupted
	}
	if err != nil {
		return b, fmt.Errorf("%s: %w; see %s", r.build, err, log.Name())
	}
	path := filepath.Join(r.root, binaryFile)
	if b.contents, err = describeFile(path); err != nil {
		return b, err
	}
	b.file, err = os.Open(path)
	return b, err
}

// isUnchanged also notices a binary that one build replaced and a second build restored. It ignores the modification
// time, which "go build" updates even if it has nothing to do.
func (b binary) isUnchanged() bool {
	built, builtErr := b.file.Stat()
	current, currentErr := os.Stat(b.file.Name())
	contents, readErr := describeFile(b.file.Name())
	return errors.Join(builtErr, currentErr, readErr) == nil && os.SameFile(built, current) && contents == b.contents
}
