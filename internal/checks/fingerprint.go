package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// fingerprint identifies the contents of a work tree, committed or not.
type fingerprint struct {
	code, prose string
	// commit is for people. It ends in "-dirty" if the code differs from it.
	commit string
}

// fileKind says which hash a file belongs to.
type fileKind int

const (
	codeFile fileKind = iota
	// proseFile is not compiled into anything, but some tests read it; see shard.readsProse.
	proseFile
	// resultFile is written by this program, and belongs to no hash.
	resultFile
)

func kindOf(name string) fileKind {
	switch {
	case name == pageFile, strings.HasPrefix(name, receiptDir+"/"):
		return resultFile
	case strings.Contains(name, "/testdata/"):
		return codeFile
	case path.Ext(name) == ".md", strings.HasPrefix(name, "docs/img/"), strings.HasPrefix(name, "bench/results/"):
		return proseFile
	}
	return codeFile
}

// exceptFuzzFindings keeps an exploration going after the fuzzer has saved a failing input. The input counts as code once
// it is added to git.
const exceptFuzzFindings = "--exclude=**/testdata/fuzz/"

// takeFingerprint hashes every file that git does not ignore, because the compiler also sees untracked files.
func takeFingerprint(ctx context.Context, root string) (fingerprint, error) {
	names, err := gitFiles(ctx, root, "ls-files", "-z", "--cached", "--others", "--exclude-standard", exceptFuzzFindings)
	if err != nil {
		return fingerprint{}, err
	}
	lists := map[fileKind][]byte{}
	for _, name := range names {
		entry, err := describeFile(filepath.Join(root, name))
		if errors.Is(err, fs.ErrNotExist) { // deleted, but still in the index
			continue
		}
		if err != nil {
			return fingerprint{}, err
		}
		kind := kindOf(name)
		lists[kind] = fmt.Appendf(lists[kind], "%s %s\x00", entry, name)
	}
	commit, err := describeCommit(ctx, root)
	return fingerprint{code: shortHash(lists[codeFile]), prose: shortHash(lists[proseFile]), commit: commit}, err
}

func shortHash(data []byte) string { return fmt.Sprintf("%.8x", sha256.Sum256(data)) }

// describeFile returns what git would store of a file, so that every checkout of a commit has the same hashes.
func describeFile(name string) (string, error) {
	info, err := os.Lstat(name)
	if err != nil {
		return "", err
	}
	if info.Mode()&fs.ModeSymlink != 0 {
		target, err := os.Readlink(name)
		return fmt.Sprintf("link %q", target), err
	}
	data, err := os.ReadFile(name)
	isExecutable := info.Mode()&0o100 != 0
	return fmt.Sprintf("%t %x", isExecutable, sha256.Sum256(data)), err
}

func describeCommit(ctx context.Context, root string) (string, error) {
	head, err := git(ctx, root, "rev-parse", "--short=8", "HEAD")
	if err != nil {
		return "", err
	}
	changed, err := gitFiles(ctx, root, "diff", "-z", "--name-only", "--no-renames", "HEAD")
	if err != nil {
		return "", err
	}
	untracked, err := gitFiles(ctx, root, "ls-files", "-z", "--others", "--exclude-standard", exceptFuzzFindings)
	commit := strings.TrimSpace(head)
	if slices.ContainsFunc(append(changed, untracked...), func(name string) bool { return kindOf(name) == codeFile }) {
		commit += "-dirty"
	}
	return commit, err
}

func gitFiles(ctx context.Context, root string, args ...string) ([]string, error) {
	out, err := git(ctx, root, args...)
	names := strings.FieldsFunc(out, func(r rune) bool { return r == 0 })
	slices.Sort(names)
	return slices.Compact(names), err
}

func git(ctx context.Context, root string, args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, "git", args...)
	cmd.Dir, cmd.Stderr = root, &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("git %s: %w: %s", args[0], err, bytes.TrimSpace(stderr.Bytes()))
	}
	return string(out), nil
}
