package slips

import (
	"bytes"
	"debug/elf"
	"debug/gosym"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// fileSlip is something that happens to a file or a directory while the node is stopped.
type fileSlip struct {
	name string
	// apply changes files, and returns the paths that it has changed. It returns none if the slip cannot happen to the
	// path, or would change nothing.
	apply func(files tree, path string, tpl *template) (changed []string)
	// endsByItself is set if the files return after the first run, whether or not the node has refused.
	endsByItself bool
}

var fileSlips = []fileSlip{
	{name: "removed", apply: remove},
	{name: "emptied", apply: empty},
	{name: "bit-flipped", apply: flipBit},
	{name: "older", apply: putOlderBack},
	{name: "moved", apply: moveToOtherDisk},
	{name: "late-mount", apply: hideByMount, endsByItself: true},
	{name: "late-mount-formatted", apply: hideByFormattedMountPoint, endsByItself: true},
}

func remove(files tree, path string, _ *template) []string {
	files.remove(path)
	return []string{path}
}

func empty(files tree, path string, _ *template) []string {
	was := files[path]
	if len(was.data) == 0 && len(files.subtree(path)) == 1 {
		return nil
	}
	files.remove(path)
	files[path] = entry{isDir: was.isDir}
	return []string{path}
}

// rangesSuffix ends the name of a file with two slots, which are mostly padding.
const rangesSuffix = ".ranges.deleted"

// flipBit flips the lowest bit of a byte that the seed chooses, another one in each partition. In a text it takes the
// next digit, which stays a digit, so that the file may still parse.
func flipBit(files tree, path string, tpl *template) []string {
	data := slices.Clone(files[path].data)
	if len(data) == 0 {
		return nil
	}
	at := int(crc32.ChecksumIEEE(fmt.Append(nil, tpl.seed, partitionOf(path), patternOf(path))) % uint32(len(data)))
	if isText := !bytes.Contains(data, []byte{0}); isText {
		at += max(0, bytes.IndexAny(data[at:], "0123456789"))
	}
	if strings.HasSuffix(path, rangesSuffix) {
		at = max(0, len(bytes.TrimRight(data[:at+1], "\x00"))-1)
	}
	data[at] ^= 1
	files[path] = entry{data: data}
	return []string{path}
}

func putOlderBack(files tree, path string, tpl *template) []string {
	for _, backup := range tpl.older {
		if old := backup.subtree(path); len(old) > 0 && !old.equal(files.subtree(path)) {
			files.remove(path)
			maps.Copy(files, old)
			return []string{path}
		}
	}
	return nil
}

// moveToOtherDisk replaces what the other disk has under the same name. Whole disks change places.
func moveToOtherDisk(files tree, path string, _ *template) []string {
	from, to := diskA, diskB
	if isWithin(path, diskB) {
		from, to = diskB, diskA
	}
	if !isWithin(path, from) {
		return nil
	}
	target := to + strings.TrimPrefix(path, from)
	moved, replaced := files.subtree(path), files.subtree(target)
	made := target
	if partition := partitionOf(path); partition != "" {
		made = to + "/" + partition
	}
	files.remove(path)
	files.remove(target)
	files.graft(moved, path, target)
	if path == from {
		files.graft(replaced, target, path)
	}
	return []string{path, made}
}

func hideByMount(files tree, path string, _ *template) []string {
	if !files[path].isDir {
		return nil
	}
	return empty(files, path, nil)
}

var directoryID = regexp.MustCompile(`directory\.id=.*`)

// hideByFormattedMountPoint shows a mount point that was formatted before the disk came.
func hideByFormattedMountPoint(files tree, path string, _ *template) []string {
	if path != diskA && path != diskB {
		return nil
	}
	name := path + "/meta.properties"
	formatted := directoryID.ReplaceAll(files[name].data, []byte("directory.id=bW91bnQtcG9pbnQtaWQtMQ"))
	empty(files, path, nil)
	files[name] = entry{data: formatted}
	return []string{path}
}

// wrongRun is a mistake with which node 1 runs for a while, before it is corrected.
type wrongRun struct {
	name string
	// settings returns the wrong settings, for a cluster in the directory root. It may be nil.
	settings func(root string) []string
	// clockAhead lets the node run with a clock that is clockError ahead.
	clockAhead bool
	// shortensRetention is set if a leader with this mistake has a reason to drop records.
	shortensRetention bool
}

const otherBucketDir = "other-bucket"

var wrongRuns = []wrongRun{
	{name: "retention", shortensRetention: true, settings: func(string) []string { return []string{"log.retention.ms=3600000"} }},
	{name: "clock", shortensRetention: true, clockAhead: true},
	{name: "bucket", settings: func(root string) []string {
		return []string{"remote.log.storage.url=file://" + filepath.Join(root, otherBucketDir)}
	}},
}

// clockError is more than the default retention of records and of commits.
const clockError = 8 * 24 * time.Hour

var errOtherPlatform = errors.New("the clock can be shifted only in a program for Linux on amd64")

// writeWithClockAhead writes a copy of a program in which time.Now is clockError ahead.
//
// Linux has no wall clock for a single process, and a static program loads no library that could fake one. But time.Now
// adds a constant to the system's seconds, to count them from 1885, and the copy gets a larger constant.
func writeWithClockAhead(program, copyPath string) error {
	const secondsFrom1885To1970 = 2682288000
	image, err := os.ReadFile(program)
	if err != nil {
		return err
	}
	file, err := elf.NewFile(bytes.NewReader(image))
	if err != nil || file.Machine != elf.EM_X86_64 {
		return errOtherPlatform
	}
	text := file.Section(".text")
	lines, err := file.Section(".gopclntab").Data()
	if err != nil {
		return err
	}
	functions, err := gosym.NewTable(nil, gosym.NewLineTable(lines, text.Addr))
	if err != nil {
		return err
	}
	now := functions.LookupFunc("time.Now")
	if now == nil {
		return errors.New("the program has no function time.Now")
	}
	code := image[now.Entry-text.Addr+text.Offset:][:now.End-now.Entry]
	constant := binary.LittleEndian.AppendUint32(nil, secondsFrom1885To1970)
	if bytes.Count(code, constant) != 1 {
		return errors.New("time.Now of this release of Go does not have the expected constant once")
	}
	binary.LittleEndian.PutUint32(code[bytes.Index(code, constant):], secondsFrom1885To1970+uint32(clockError/time.Second))
	return os.WriteFile(copyPath, image, 0o755)
}
